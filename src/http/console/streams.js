// What a streams group has beyond a consumer group: its problems, the tasks of each instance, its topology and its
// internal topics.

import { draw, h } from './dom.js';
import { brief, count, plural, ranges } from './format.js';
import { badge, copy, empty } from './notices.js';
import { link } from './router.js';
import { figure, table } from './table.js';

// More tasks of a member in one role are written as ranges.
const SINGLE_TASKS = 24;

/** The parts of the page, and `set(streams)` for what the API has under that name; null hides them. */
export function streamsParts(signal) {
  const problems = h('div');
  const instances = h('div.instances');
  const subtopologies = h('div.instances');
  const description = h('pre', { tabindex: 0 });
  const processors = h('details.processors', null, h('summary', null, 'Sources, processors and sinks'),
    description, copy(() => description.textContent));
  const undescribed = h('p.hint', null,
    'No member has sent its sources, processors and sinks. Kafka Streams does from 4.4 on, unless the brokers keep no descriptions.');
  const topics = table({
    label: 'Internal topics', signal, key: (row) => row.name,
    empty: () => h('p.hint', null, 'The topology needs none.'),
    columns: [
      { name: 'Topic', by: (row) => row.name, cell: (row) => (row.partitions == null ? row.name : topic(row.name)) },
      { name: 'Kind', class: 'roomy', width: '8rem', by: (row) => row.kind, cell: (row) => row.kind },
      figure('Partitions', '7rem', (row) => row.partitions, {
        format: (partitions) => (partitions == null ? badge('missing', 'warn') : count(partitions)),
      }),
    ],
  });
  const tasks = h('section', { hidden: true }, h('h2', null, 'Tasks'), instances);
  const topology = h('div', { hidden: true },
    h('section', null, h('h2', null, 'Topology'), subtopologies, processors, undescribed),
    h('section', null, h('h2', null, 'Internal topics'), topics.element));

  const set = (streams) => {
    tasks.hidden = !streams;
    topology.hidden = !streams;
    draw(problems, streams?.problems.map((sentence) => h('div.notice.warn', null, h('span', null, sentence))));
    if (!streams) return;
    draw(instances, streams.instances.map(instance), !streams.instances.length && empty('No instance is running',
      h('p', null, 'The committed offsets and the internal topics are kept: an instance that starts continues from there.')));
    draw(subtopologies, streams.subtopologies.map(subtopology));
    draw(description, streams.description?.trimEnd());
    processors.hidden = streams.description == null;
    undescribed.hidden = !processors.hidden;
    topics.set(streams.internal_topics);
  };
  return { problems, tasks, topology, set };
}

function instance({ process_id: id, host, endpoint, rack, tags, members }) {
  const facts = [
    host, endpoint && `queries at ${endpoint}`, rack && `rack ${rack}`,
    ...Object.entries(tags).map(([key, value]) => `${key}=${value}`), plural(members.length, 'thread'),
  ];
  return h('div.instance', { key: id },
    h('h3', null, `Instance ${id} `, h('span.hint', null, facts.filter(Boolean).join(' · '))),
    members.map(member));
}

/** `app-3086dcaf-StreamThread-1`: a client id without most of the process id that Kafka Streams puts into it. */
export function threadName(client) {
  return client.replace(/(-[\da-f]{4}){3}-[\da-f]{12}(-StreamThread-\d+)-consumer$/, '$2');
}

function member({ member_id: id, client_id: client, instance_id: fixed, active, standby, warmup }) {
  const roles = [['active', active], ['standby', standby], ['warm-up', warmup]].filter(([, tasks]) => tasks.length);
  return h('div.thread', { key: id },
    h('div', null, h('div', { title: client }, threadName(client)),
      h('small.hint', null, `member ${id}`, fixed && `, static id ${fixed}`)),
    roles.length
      ? h('dl', null, roles.map(([role, tasks]) => [h('dt', null, role), h('dd', { class: role }, chips(role, tasks))]))
      : h('span.hint', null, 'no tasks'));
}

function chips(role, tasks) {
  if (role !== 'warm-up' && tasks.length > SINGLE_TASKS) {
    return [...Map.groupBy(tasks, (task) => task.subtopology)].map(([id, some]) =>
      h('span.task', null, `${id}_${ranges(some.map((task) => task.partition))}`));
  }
  return tasks.map(({ subtopology: id, partition, lag }) => {
    const behind = lag == null ? 'lag unknown' : `${brief(lag)} behind`;
    const title = lag == null ? null : `${plural(lag, 'changelog record')} behind at the member’s last report`;
    return h('span.task', { key: `${id}_${partition}`, title }, `${id}_${partition}`,
      (role === 'warm-up' || lag > 0) && h('small', null, ` · ${behind}`));
  });
}

function subtopology(part) {
  const uses = [
    ['reads', [...part.source_topics, ...part.repartition_source_topics]],
    ['repartitions to', part.repartition_sink_topics],
    ['keeps state in', part.changelog_topics],
  ].filter(([, names]) => names.length);
  return h('div.instance', { key: part.id }, h('h3', null, `Subtopology ${part.id}`),
    h('dl', null, uses.map(([use, names]) =>
      [h('dt', null, use), h('dd', null, names.map((name, at) => [at > 0 && ', ', topic(name)]))])));
}

const topic = (name) => h('a', { href: link(['topics', name]) }, name);
