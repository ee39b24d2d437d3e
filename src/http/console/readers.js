// Who reads a topic, and how far behind.

import { draw, h } from './dom.js';
import { fresh } from './fresh.js';
import { standing } from './groups.js';
import { badge, command, empty, option } from './notices.js';
import { link } from './router.js';
import { me } from './session.js';
import { figure, table } from './table.js';

export function readers(topic, signal) {
  const alert = h('div');
  let groups = null;
  const list = table({
    label: 'Groups', signal, key: (group) => group.group_id, href: (group) => link([group.is_queue ? 'queues' : 'groups', group.group_id]),
    sort: { name: 'Lag', down: true }, empty: () => groups && nobody(topic),
    columns: [
      { name: 'Group', by: (group) => group.group_id, cell: (group) => [group.group_id, group.is_queue && [' ', badge('queue', 'ink')]] },
      { name: 'State', width: '8.5rem', live: true, by: (group) => group.state, cell: (group) => standing(group.state) },
      figure('Partitions', '7rem', (group) => group.partitions, { class: 'roomy' }),
      figure('Lag', '8rem', (group) => group.lag),
    ],
  });
  fresh(['topics', topic, 'groups'], {
    signal, alert, every: 3000, show: (answer) => { groups = answer.groups; list.set(groups); },
  });
  const waiting = h('div');
  fresh(['topics', topic, 'transactions'], {
    signal, alert: waiting, every: 5000,
    show: (answer) => draw(waiting, answer.transactions.length > 0 && h('div.notice', null,
      h('strong', null, 'read_committed consumers wait'),
      h('ul', null, answer.transactions.map((transaction) => h('li', null, transaction.explanation))))),
  });
  return {
    element: h('section', null,
      h('p.hint', null, 'Groups with committed offsets in this topic, and those that use it as a queue. The lag counts this topic only.'),
      waiting, alert, list.element),
  };
}

function nobody(topic) {
  return empty(me.user ? 'No group that you may see reads this topic' : 'No group reads this topic',
    h('p', null, 'It appears here once one of its members commits an offset. Start one:'),
    command(`ottla console-consumer ${option('--topic', topic)} --group bar --from-beginning`));
}
