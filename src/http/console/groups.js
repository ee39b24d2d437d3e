// All groups, those that are furthest behind first. Share groups lead to their queues.

import { search } from './dialog.js';
import { draw, h } from './dom.js';
import { count, lasting, plural } from './format.js';
import { fresh } from './fresh.js';
import { badge, command, empty } from './notices.js';
import { go, keep, link } from './router.js';
import { me } from './session.js';
import { figure, table } from './table.js';

const STATES = { stable: 'good', empty: '', dead: 'bad' };

/** A group's state as a coloured word; what is neither stable nor empty is on its way to be. */
export function standing(state) {
  return badge(state.replace(/\B[A-Z]/g, ' $&').toLowerCase(), STATES[state.toLowerCase()] ?? 'warn');
}

/** The column with the age of the oldest message that is not read. */
export const timeLag = figure('Time lag', '7rem', (row) => row.lag_ms, {
  class: 'wide', cell: ({ lag_ms: ms }) => (ms == null ? '–' : ms < 1000 ? '0 s' : lasting(ms / 1000)),
});

/** A partition without a commit may be far behind. */
function lag(group) {
  if (!group.uncommitted_partitions) return count(group.lag);
  const title = `${plural(group.uncommitted_partitions, 'partition')} without a committed offset`;
  return h('span', { title }, group.lag ? `over ${count(group.lag)}` : 'unknown');
}

const path = (group) => [group.protocol === 'share' ? 'queues' : 'groups', group.group_id];

export function show(main, { query }, signal) {
  const alert = h('div');
  const found = h('span.hint', { role: 'status' });
  let groups = null;
  let shown = [];
  const list = table({
    label: 'Groups', signal, key: (group) => group.group_id, href: (group) => link(path(group)),
    sort: { name: 'Lag', down: true }, empty: () => groups && nothing(groups.length),
    columns: [
      { name: 'Group', by: (group) => group.group_id, cell: (group) => group.group_id },
      { name: 'State', width: '8.5rem', live: true, by: (group) => group.state, cell: (group) => standing(group.state) },
      { name: 'Protocol', class: 'wide', width: '8rem', by: (group) => group.protocol, cell: (group) => group.protocol },
      figure('Members', '7rem', (group) => group.members, { class: 'roomy', live: true }),
      figure('Lag', '8rem', (group) => group.lag, { cell: lag }),
      timeLag,
    ],
  });
  const filter = () => {
    if (!groups) return;
    const wanted = text.value.trim().toLowerCase();
    shown = groups.filter((group) => group.group_id.toLowerCase().includes(wanted));
    draw(found, plural(shown.length, 'group'));
    list.set(shown);
  };
  const text = search('Search groups', {
    value: query.q ?? '',
    oninput: () => { keep({ q: text.value }); filter(); },
    onkeydown: (event) => {
      if (event.key !== 'Enter') return;
      if (text.value && shown.length === 1) go(path(shown[0]));
      else list.enter();
    },
  });
  main.append(h('div.head', null, h('h1', null, 'Groups')), alert,
    h('div.toolbar', null, text, found), list.element);
  fresh(['groups'], { signal, alert, every: 3000, show: (answer) => { groups = answer.groups; filter(); } });
}

function nothing(groups) {
  if (groups) return empty('No group matches');
  return empty(me.user ? 'There are no groups that you may see' : 'No group reads from this cluster',
    h('p', null, 'Consumers of one group share a topic’s partitions, and continue where they stopped. Start one:'),
    command('ottla console-consumer --topic orders --group bar --from-beginning'));
}
