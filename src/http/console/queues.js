// All share groups as queues, those with the most waiting first.

import { search } from './dialog.js';
import { draw, h } from './dom.js';
import { lasting, plural } from './format.js';
import { fresh } from './fresh.js';
import { standing } from './groups.js';
import { badge, command, empty } from './notices.js';
import { go, keep, link } from './router.js';
import { me } from './session.js';
import { figure, table } from './table.js';

export const age = (ms) => (ms == null ? '–' : lasting(ms / 1000));

export function show(main, { query }, signal) {
  const alert = h('div');
  const found = h('span.hint', { role: 'status' });
  let queues = null;
  let shown = [];
  const list = table({
    label: 'Queues', signal, key: (queue) => queue.group_id, href: (queue) => link(['queues', queue.group_id]),
    sort: { name: 'Waiting', down: true }, empty: () => queues && nothing(queues.length),
    columns: [
      { name: 'Queue', by: (queue) => queue.group_id, cell: (queue) => queue.group_id },
      { name: 'Topics', class: 'widest', width: '16%', cell: (queue) => queue.topics.join(', ') },
      {
        name: 'State', width: '7rem', live: true, by: (queue) => (queue.standstills ? '' : queue.state),
        cell: (queue) => (queue.standstills ? badge('stalled', 'warn') : standing(queue.state)),
      },
      figure('Members', '6rem', (queue) => queue.members, { class: 'wide', live: true }),
      figure('Waiting', '6.5rem', (queue) => queue.counts.waiting),
      figure('In flight', '6rem', (queue) => queue.counts.in_flight, { class: 'roomy' }),
      figure('Delayed', '6rem', (queue) => queue.counts.sleeping, { class: 'wide' }),
      figure('Tried again', '6.5rem', (queue) => queue.counts.retrying, { class: 'wide' }),
      figure('Dead letters', '7rem', (queue) => queue.dead_letters, { class: 'roomy', live: true }),
      figure('Oldest', '5.5rem', (queue) => queue.counts.oldest_age_ms, { class: 'wide', format: age }),
    ],
  });
  const filter = () => {
    if (!queues) return;
    const wanted = text.value.trim().toLowerCase();
    shown = queues.filter((queue) => [queue.group_id, ...queue.topics].some((name) => name.toLowerCase().includes(wanted)));
    draw(found, plural(shown.length, 'queue'));
    list.set(shown);
  };
  const text = search('Search queues and their topics', {
    value: query.q ?? '',
    oninput: () => { keep({ q: text.value }); filter(); },
    onkeydown: (event) => {
      if (event.key !== 'Enter') return;
      if (text.value && shown.length === 1) go(['queues', shown[0].group_id]);
      else list.enter();
    },
  });
  main.append(h('div.head', null, h('h1', null, 'Queues')), alert, h('div.toolbar', null, text, found), list.element);
  fresh(['queues'], { signal, alert, every: 3000, show: (answer) => { queues = answer.queues; filter(); } });
}

function nothing(queues) {
  if (queues) return empty('No queue matches');
  return empty(me.user ? 'There are no queues that you may see' : 'No topic is used as a queue',
    h('p', null, 'The members of a share group take records one by one, and acknowledge each. Start one:'),
    command('ottla console-share-consumer --topic orders --group workers'));
}
