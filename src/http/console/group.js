// One consumer group or streams group: how far behind it is and since when, who reads what, and why that changed.

import { remove } from './api.js';
import { chart } from './chart.js';
import { ask } from './dialog.js';
import { draw, h } from './dom.js';
import { brief, clock, count, date, lasting, plural, ranges } from './format.js';
import { fresh } from './fresh.js';
import { standing, timeLag } from './groups.js';
import { canChange } from './live.js';
import { command, empty, option } from './notices.js';
import { reset } from './reset.js';
import { go, link } from './router.js';
import { streamsParts, threadName } from './streams.js';
import { figure, table } from './table.js';

export function show(main, { path: [, name] }, signal) {
  const alert = h('div');
  const facts = h('p.facts');
  const actions = h('div.actions');
  const rebalances = h('ol.story');
  let members = new Map();
  // The brokers keep one value a minute: what this page has seen since goes on from there.
  let seen = [];
  const lag = chart({
    label: 'Lag', signal, format: brief, lines: [{ name: 'messages behind', value: (sample) => sample.lag }],
  });

  const offsets = table({
    label: 'Offsets', signal, key: (row) => `${row.topic}:${row.partition}`, sort: { name: 'Lag', down: true },
    empty: () => empty('No offsets are committed yet', h('p', null, 'They appear here once a consumer of this group commits.')),
    columns: [
      {
        name: 'Topic', by: (row) => row.topic,
        cell: (row) => h('a', { href: link(['topics', row.topic]) }, row.topic),
      },
      figure('Partition', '6.5rem', (row) => row.partition),
      figure('Committed', '8rem', (row) => row.committed, { class: 'roomy' }),
      figure('End', '8rem', (row) => row.end, { class: 'wide' }),
      figure('Lag', '9rem', (row) => row.lag ?? row.max_lag, { cell: (row) => (row.max_lag ? `up to ${count(row.max_lag)}` : count(row.lag ?? row.max_lag)) }),
      timeLag,
      { name: 'Read by', class: 'wide', width: '30%', live: true, cell: (row) => reader(members.get(row.member_id)) },
    ],
  });
  const people = table({
    label: 'Members', signal, key: (member) => member.member_id,
    empty: () => empty('No members are connected', h('p', null, 'The committed offsets are kept: a consumer that joins continues from there.')),
    columns: [
      { name: 'Client', cell: ({ member_id: id, client_id: client }) => h('span', { title: id }, client || id) },
      { name: 'Host', class: 'wide mono', width: '10rem', cell: (member) => member.host },
      { name: 'Static id', class: 'wide', width: '9rem', cell: (member) => member.instance_id ?? '–' },
      { name: 'Partitions', width: '45%', live: true, cell: assignment },
    ],
  });

  const streams = streamsParts(signal);
  const consumers = h('section', null, h('h2', null, 'Members'), people.element);
  const parts = h('div', { hidden: true }, streams.problems, lag.element, streams.tasks,
    h('section', null, h('h2', null, 'Offsets'), offsets.element), consumers, streams.topology,
    h('section', null, h('h2', null, 'Rebalances'), rebalances));
  main.append(
    h('p.crumbs', null, h('a', { href: '#/groups' }, 'Groups')),
    h('div.head', null, h('h1', null, name), actions), facts, alert, parts);

  const again = fresh(['groups', name], {
    signal, alert, every: 3000, events: ['cluster', 'timeline'],
    gone: () => {
      parts.hidden = true;
      [facts, actions].forEach((element) => element.replaceChildren());
      return unknown(name);
    },
    show: (group) => {
      if (group.protocol === 'share') {
        location.replace(link(['queues', name]));
        return;
      }
      parts.hidden = false;
      members = new Map(group.members.map((member) => [member.member_id, member]));
      const total = group.offsets.reduce((sum, row) => sum + (row.lag ?? 0), 0);
      // Partitions without a leader tell nothing.
      const isKnown = group.offsets.every((row) => row.end != null);
      const unsure = group.offsets.reduce((sum, row) => sum + (row.max_lag ?? 0), 0);
      const oldest = group.offsets.reduce((most, row) => Math.max(most, row.lag_ms ?? 0), 0);
      draw(facts, standing(group.state), ` ${plural(group.members.length, 'member')}`,
        group.streams?.instances.length ? ` in ${plural(group.streams.instances.length, 'instance')}, ` : ', ',
        unsure && isKnown ? `up to ${count(total + unsure)} behind (not every partition has a commit)` : `${isKnown ? '' : 'at least '}${count(total)} behind`,
        oldest >= 1000 && `, the oldest unread is ${lasting(oldest / 1000)} old`,
        group.assignor && `, assigned by ${group.assignor}`, ` (${group.protocol} protocol)`,
        group.coordinator != null && `, coordinator: broker ${group.coordinator}`);
      draw(actions, canChange() && [
        h('button', { type: 'button', onclick: () => reset(name, group, again) }, 'Reset offsets'),
        h('button.danger', { type: 'button', onclick: () => drop(name, group) }, 'Delete'),
      ]);
      const last = group.lag_over_time.at(-1)?.at_ms ?? 0;
      if (isKnown && !unsure) seen.push({ at_ms: Date.now(), lag: total });
      seen = seen.filter((sample) => sample.at_ms > last);
      // Without commits no sample will come.
      lag.element.hidden = unsure > 0 && group.lag_over_time.length + seen.length < 2;
      lag.set([...group.lag_over_time, ...seen]);
      offsets.set(group.offsets);
      people.set(group.members);
      consumers.hidden = Boolean(group.streams);
      streams.set(group.streams);
      draw(rebalances, group.rebalances.map(rebalance),
        !group.rebalances.length && h('li.hint', null, 'None that the coordinator knows of.'));
    },
  });
}

function unknown(name) {
  return empty(`There is no group “${name}”`,
    h('p', null, 'It may have been deleted, or its committed offsets have expired. It appears here once a consumer uses it:'),
    command(`ottla console-consumer --topic orders ${option('--group', name)}`),
    h('p', null, h('a', { href: link(['groups']) }, 'All groups')));
}

function rebalance({ at_ms: at, generation, sentence }) {
  return h('li', { key: `${at}:${generation}` }, h('time', { title: date(at) }, clock(at)), ' ',
    h('span', null, sentence), h('small', null, ` generation ${generation}`));
}

function reader(member) {
  if (!member) return h('span.hint', null, 'no member');
  return h('span', { title: member.member_id }, `${threadName(member.client_id)} at ${member.host}`);
}

/** `orders 0-3, 7` */
export function assignment({ partitions }) {
  const topics = Map.groupBy(partitions, (partition) => partition.topic);
  const each = [...topics].map(([topic, all]) => `${topic} ${ranges(all.map(({ partition }) => partition))}`);
  return h('span', { title: each.join('\n') }, each.join('; ') || 'none');
}

function drop(name, { streams }) {
  ask({
    title: 'Delete this group?', action: 'Delete', danger: true, typed: name,
    fields: [h('p', null,
      'Its committed offsets are deleted. Consumers that join again start where their auto.offset.reset says.'),
    streams?.internal_topics.length > 0 && [
      h('p', null, 'Its internal topics are kept, with the application’s state. This deletes them with the group:'),
      command(`ottla streams-groups --delete --delete-all-internal-topics ${option('--group', name)}`),
    ]],
    submit: async () => {
      await remove(['groups', name]);
      go(['groups']);
    },
  });
}
