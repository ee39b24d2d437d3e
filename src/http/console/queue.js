// One share group as a queue: what waits, who holds what, why a partition stands still, what sleeps, and its dead letters.

import { remove } from './api.js';
import { ask } from './dialog.js';
import { draw, h } from './dom.js';
import { count, due, meaning, plural } from './format.js';
import { fresh } from './fresh.js';
import { assignment } from './group.js';
import { standing } from './groups.js';
import { letters } from './letters.js';
import { canChange } from './live.js';
import { command, empty } from './notices.js';
import { age } from './queues.js';
import { preview } from './record.js';
import { go, link } from './router.js';
import { sleepers } from './sleepers.js';
import { figure, table } from './table.js';

const TABS = { '': 'Records', sleeping: 'Delayed', letters: 'Dead letters' };
const MOST_NAMED = 8;

export function show(main, { path: [, name, tab = ''], query }, signal) {
  const alert = h('div');
  const facts = h('p.facts');
  const actions = h('div.actions');
  const numbers = h('div.health');
  const stuck = h('div');
  const part = (tab === 'letters' ? letters : tab === 'sleeping' ? sleepers : records)(name, query, signal);
  const tabs = h('nav.tabs', { 'aria-label': `Queue ${name}` }, Object.entries(TABS).map(([at, text]) =>
    h('a', { href: link(['queues', name, at].filter(Boolean)), 'aria-current': at === tab ? 'page' : null }, text)));
  const parts = h('div', { hidden: true }, numbers, stuck, tabs, part.element);
  main.append(
    h('p.crumbs', null, h('a', { href: '#/queues' }, 'Queues')),
    h('div.head', null, h('h1', null, name), actions), facts, alert, parts);

  fresh(['queues', name], {
    signal, alert, every: 2000,
    gone: () => {
      parts.hidden = true;
      [facts, actions].forEach((element) => element.replaceChildren());
      return unknown(name);
    },
    show: (queue) => {
      parts.hidden = false;
      draw(facts, standing(queue.state), ` A share group of ${plural(queue.members.length, 'member')}, `,
        `coordinator: broker ${queue.coordinator}. `, settings(queue));
      draw(actions, canChange() && h('button.danger', { type: 'button', onclick: () => drop(name) }, 'Delete'));
      draw(numbers, totals(queue));
      draw(stuck, standstills(queue.partitions), notices(queue.partitions));
      part.set(queue);
    },
  });
}

function settings({ backoff_ms: pauses, orders_keys: isOrdered }) {
  const pause = (ms) => meaning('.ms', ms) ?? (ms < 1000 ? `${ms} ms` : `${ms / 1000} s`);
  return [
    h('span', { title: 'ottla.share.backoff.ms: the pauses after failed deliveries. The last stands for all later ones' },
      `Back-off: ${pauses.map(pause).join(', ') || 'none'}. `),
    h('span', { title: 'ottla.share.order: with key, the records of one key are in flight one after the other' },
      `Order: ${isOrdered ? 'by key' : 'none'}.`),
  ];
}

function totals({ group_id: name, counts, dead_letters: dead }) {
  const number = (value, label, title, kind) => h('div.number', { class: kind, title }, h('b', null, value), h('span', null, label));
  return [
    number(count(counts.waiting), 'waiting', 'No member holds them, they are not delayed, and they are not done'),
    number(count(counts.in_flight), 'in flight', 'Members hold them'),
    number(count(counts.sleeping), h('a', { href: link(['queues', name, 'sleeping']) }, 'delayed'), 'Their delay or back-off is not over'),
    counts.lost > 0 && number(count(counts.lost), h('a', { href: link(['queues', name, 'sleeping']) }, 'lost'),
      'Retention or compaction removed them before they were due', 'bad'),
    number(count(counts.retrying), 'tried again', 'Their first delivery has failed. Known while members fetch',
      counts.retrying > 0 && 'warn'),
    number(count(counts.dead), 'given up lately', 'Rejected or delivered too often, since the leaders began to serve these members',
      counts.dead > 0 && 'warn'),
    dead && number(count(dead.exists ? dead.letters : 0), h('a', { href: link(['queues', name, 'letters']) }, 'dead letters'),
      `The dead letters in ${dead.topic} that were not redriven, of all groups that use it`),
    number(age(counts.oldest_age_ms), 'age of the oldest', 'Of the records that wait or are in flight'),
  ];
}

/** Partitions with the same reason are named together. */
function standstills(partitions) {
  const reasons = Map.groupBy(partitions.filter((one) => one.standstill), (one) => one.standstill);
  return reasons.size > 0 && h('ul.attention', { 'aria-live': 'polite' }, [...reasons].slice(0, MOST_NAMED).map(([reason, those]) => {
    const names = those.slice(0, MOST_NAMED).map(place).join(', ');
    const more = those.length > MOST_NAMED ? ` and ${count(those.length - MOST_NAMED)} more` : '';
    return h('li', null, h('b', null, `${names}${more} ${those.length === 1 ? 'is' : 'are'} stalled. `), reason);
  }), reasons.size > MOST_NAMED && h('li', null, `${plural(reasons.size - MOST_NAMED, 'more reason')}: see the marked partitions.`));
}

function notices(partitions) {
  const all = partitions.flatMap((one) => one.notices.map((notice) => [place(one), notice]));
  return all.length > 0 && h('ul.attention', null,
    all.slice(0, MOST_NAMED).map(([where, notice]) => h('li', null, h('b', null, `${where}: `), notice)),
    all.length > MOST_NAMED && h('li', null, `${plural(all.length - MOST_NAMED, 'more notice')}.`));
}

const place = ({ topic, partition }) => `${topic}-${partition}`;
const client = ({ member_id: id, client_id: name }) => h('span', { title: id }, name || id);

function records(queue, query, signal) {
  const partitions = table({
    label: 'Partitions', signal, key: place, sort: { name: 'Partition', down: false }, mark: (row) => row.standstill && 'off',
    empty: () => empty('No partitions yet', h('p', null, 'They appear here once a member subscribes to a topic that exists.')),
    columns: [
      { name: 'Partition', by: place, cell: (row) => h('a', { href: link(['topics', row.topic]), title: row.standstill }, place(row)) },
      figure('Start offset', '7.5rem', (row) => row.start_offset, { class: 'wide' }),
      figure('Waiting', '6.5rem', (row) => row.counts.waiting),
      figure('In flight', '6rem', (row) => row.counts.in_flight),
      figure('Delayed', '6rem', (row) => row.counts.sleeping, { class: 'wide' }),
      figure('Tried again', '6.5rem', (row) => row.counts.retrying, { class: 'roomy' }),
      figure('Given up', '6rem', (row) => row.counts.dead, { class: 'wide', live: true }),
      figure('Oldest', '5.5rem', (row) => row.counts.oldest_age_ms, { class: 'roomy', format: age }),
    ],
  });
  const held = table({
    label: 'In flight', signal, key: (row) => `${row.place} ${row.member_id}`,
    empty: () => h('p.hint', null, 'No member holds a record.'),
    columns: [
      { name: 'Held by', by: (row) => row.client_id, cell: (row) => [client(row), h('span.hint', null, row.host ? ` at ${row.host}` : ' (has left)')] },
      { name: 'Partition', width: '22%', by: (row) => row.place, cell: (row) => row.place },
      figure('Records', '5.5rem', (row) => row.records),
      figure('From offset', '7.5rem', (row) => row.first_offset, { class: 'wide' }),
      figure('Deliveries', '6.5rem', (row) => row.delivery_count, { class: 'roomy' }),
      figure('Lock ends in', '7rem', (row) => row.lock_expires_in_ms, { class: 'wide', format: age }),
    ],
  });
  const hot = table({
    label: 'Hot keys', signal, key: (row) => `${place(row)} ${row.first_offset}`, sort: { name: 'Records', down: true },
    columns: [
      { name: 'Key', class: 'mono', cell: ({ key }) => (key ? preview(key) : h('span.hint', { title: 'Its record is gone, or you may not read the topic' }, 'not shown')) },
      { name: 'Partition', width: '22%', class: 'roomy', by: place, cell: place },
      figure('Records', '6.5rem', (row) => row.records),
      {
        name: 'Behind offset', width: '8rem', class: 'number',
        cell: ({ topic, partition, first_offset: offset }) =>
          h('a', { href: link(['queues', queue, 'sleeping'], { at: `${topic}:${partition}:${offset}` }) }, count(offset)),
      },
      { name: 'Its back-off ends', width: '9rem', class: 'number wide', cell: (row) => (row.due_ms == null ? '–' : due(row.due_ms)) },
    ],
  });
  const members = table({
    label: 'Members', signal, key: (member) => member.member_id,
    empty: () => empty('No members are connected', h('p', null, 'Records wait until one joins.')),
    columns: [
      { name: 'Client', cell: client },
      { name: 'Host', class: 'wide mono', width: '10rem', cell: (member) => member.host },
      { name: 'Partitions', width: '45%', live: true, cell: assignment },
    ],
  });
  const section = (title, list) => h('section', null, h('h2', null, title), list.element);
  const keys = section('Hot keys', hot);
  return {
    element: h('div', null, partitions.element, keys, section('In flight', held), section('Members', members)),
    set(now) {
      partitions.set(now.partitions);
      const hotKeys = now.partitions.flatMap(({ topic, partition, hot_keys: all }) => all.map((one) => ({ ...one, topic, partition })));
      keys.hidden = hotKeys.length === 0;
      hot.set(hotKeys);
      held.set(now.partitions.flatMap((one) => one.holders.map((holder) => ({ ...holder, place: place(one) }))));
      members.set(now.members);
    },
  };
}

function unknown(name) {
  return empty(`There is no queue “${name}”`,
    h('p', null, 'It may have been deleted. It appears here once a share consumer joins it.'),
    command('ottla console-share-consumer --topic orders --group workers'),
    h('p', null, h('a', { href: link(['queues']) }, 'All queues')));
}

function drop(name) {
  ask({
    title: 'Delete this queue?', action: 'Delete', danger: true, typed: name,
    fields: [h('p', null, 'The share group forgets which records are done, and which are delayed. Its topics and its dead letters stay. '
      + 'Members that join again start where share.auto.offset.reset says.')],
    submit: async () => {
      await remove(['groups', name]);
      go(['queues']);
    },
  });
}
