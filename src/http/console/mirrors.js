// Mirrors: how far each topic and group of another cluster is on its way here, and what stays behind.

import { remove } from './api.js';
import { ask } from './dialog.js';
import { draw, h } from './dom.js';
import { count, lasting, plural } from './format.js';
import { fresh } from './fresh.js';
import { canChangeCluster } from './live.js';
import { badge, command, empty } from './notices.js';
import { promote } from './promotion.js';
import { link } from './router.js';
import { figure, table } from './table.js';

const MOST_PROBLEMS = 20;
const TOPIC_STATES = { mirroring: 'ink', halted: 'bad', promoting: 'warn', promoted: 'good' };
const GROUP_STATES = {
  copied: ['copied', 'good'], behind: ['behind', 'warn'], in_use_here: ['in use here', 'ink'], failed: ['failed', 'bad'],
};

export function show(main, _place, signal) {
  const alert = h('div');
  const actions = h('div.actions');
  const summary = h('div');
  const staying = h('section');
  const topics = topicTable(signal, (name) => promote([name], again));
  const groups = groupTable(signal);
  const topicPart = h('section', { hidden: true }, h('h2', null, 'Topics'), topics.element);
  const groupPart = h('section', { hidden: true }, h('h2', null, 'Groups'),
    h('p.facts', null, 'Their offsets are copied until they are used here, or the mirror is stopped.'), groups.element);
  main.append(h('div.head', null, h('h1', null, 'Mirrors'), actions), alert, summary, topicPart, groupPart, staying);

  const again = fresh(['mirrors'], {
    signal, alert, every: 2000, events: ['timeline'],
    show: (mirrors) => {
      const waiting = mirrors.topics.filter((topic) => topic.state !== 'promoted');
      const known = mirrors.sources.flatMap((source) => source.groups.map((group) => ({ ...group, source: source.cluster_id })));
      const left = mirrors.sources.flatMap((source) => source.not_taken_along);
      draw(actions, canChangeCluster() && waiting.length > 0
        && h('button.primary', { type: 'button', onclick: () => promote(null, again) }, 'Promote all'));
      draw(summary,
        mirrors.sources.length + mirrors.topics.length === 0 && nothing(),
        mirrors.sources.map((source) => about(source, waiting, () => again())),
        problems(mirrors.problems));
      topicPart.hidden = mirrors.topics.length === 0;
      topics.set(mirrors.topics);
      groupPart.hidden = known.length === 0;
      groups.set(known);
      draw(staying, left.length > 0 && [h('h2', null, 'Not migrated'),
        h('ul.sentences', null, left.map((sentence) => h('li', null, sentence)))]);
    },
  });
}

function about(source, waiting, done) {
  const chosen = (included, excluded) => (included.length === 0 ? 'none'
    : `${some(included)}${excluded.length ? ` except ${some(excluded)}` : ''}`);
  const isDone = !waiting.some((topic) => topic.source_cluster_id === source.cluster_id);
  return h('div', { key: source.cluster_id },
    h('p.facts', null, 'From ', h('b', null, source.bootstrap_servers), `, cluster ${source.cluster_id}, `,
      source.contact_age_ms == null ? 'not heard yet' : `heard ${lasting(source.contact_age_ms / 1000)} ago`,
      `. New topics: ${chosen(source.topic_patterns, source.excluded_topics)}. `,
      `Groups: ${chosen(source.group_patterns, source.excluded_groups)}.`),
    source.promotion_given_up && h('div.notice.warn', null, h('span', null, `The last promotion was given up: ${source.promotion_given_up}`)),
    isDone && h('div.notice.calm', { role: 'status' },
      h('span', null, 'No topic waits for its promotion. Stop the mirror once all consumers have moved.'),
      canChangeCluster() && h('button', { type: 'button', onclick: () => stop(source, done) }, 'Stop the mirror')));
}

const some = (names) => (names.length > 5 ? `${names.slice(0, 5).join(', ')} and ${count(names.length - 5)} more` : names.join(', '));

function problems(all) {
  return all.length > 0 && h('ul.attention', { 'aria-live': 'polite' },
    all.slice(0, MOST_PROBLEMS).map(({ kind, sentence }) => h('li', { class: kind === 'halted' ? 'error' : 'warning' }, sentence)),
    all.length > MOST_PROBLEMS && h('li', null, `${plural(all.length - MOST_PROBLEMS, 'more problem')}: ottla mirror status lists all.`));
}

function topicTable(signal, promoteOne) {
  return table({
    label: 'Mirrored topics', signal, key: (topic) => topic.name, href: (topic) => link(['topics', topic.name]),
    sort: { name: 'Topic', down: false },
    columns: [
      { name: 'Topic', by: (topic) => topic.name, cell: (topic) => topic.name },
      {
        name: 'State', width: '6.5rem', live: true, by: (topic) => topic.state,
        cell: (topic) => badge(topic.state, TOPIC_STATES[topic.state]),
      },
      figure('Partitions', '7rem', (topic) => topic.partition_count, { class: 'wide' }),
      figure('Records behind', '8rem', (topic) => topic.records_behind),
      figure('Time behind', '7.5rem', (topic) => topic.behind_ms, { class: 'roomy', format: behind }),
      {
        name: 'Action', width: '6rem', class: 'roomy',
        cell: (topic) => canChangeCluster() && topic.state !== 'promoted' && h('button.quiet', {
          type: 'button', 'aria-label': `Promote ${topic.name}`, onclick: () => promoteOne(topic.name),
        }, 'Promote'),
      },
    ],
  });
}

function behind(ms) {
  if (ms == null) return '–';
  return ms < 500 ? '0 s' : lasting(ms / 1000);
}

function groupTable(signal) {
  return table({
    label: 'Mirrored groups', signal, key: (group) => `${group.source}:${group.group_id}`,
    href: (group) => link(['groups', group.group_id]), sort: { name: 'Group', down: false },
    columns: [
      { name: 'Group', by: (group) => group.group_id, cell: (group) => group.group_id },
      { name: 'Offsets', width: '7.5rem', live: true, by: (group) => group.state, cell: (group) => badge(...GROUP_STATES[group.state]) },
      figure('Partitions', '7rem', (group) => group.partitions, { class: 'roomy' }),
      {
        name: 'At the source', width: '8rem', live: true, by: (group) => Number(group.active_at_source),
        cell: (group) => (group.active_at_source ? 'has members' : 'no members'),
      },
    ],
  });
}

function stop(source, done) {
  ask({
    title: 'Stop this mirror?', action: 'Stop', danger: true,
    fields: [h('p', null, `This cluster forgets ${source.bootstrap_servers} and its credentials. Offsets of groups are no longer `
      + 'copied, and the records can no longer be verified. The topics stay, on both sides.')],
    submit: async () => {
      await remove(['mirrors', 'sources', source.cluster_id]);
      done();
    },
  });
}

function nothing() {
  return empty('Nothing is mirrored',
    h('p', null, 'A mirror copies the topics and groups of a running Kafka cluster, with the same offsets. In a terminal:'),
    command("ottla mirror start --from old-kafka:9092 --topic '*'"));
}
