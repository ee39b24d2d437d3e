// The cluster at a glance: one sentence about how it is, then what needs attention, then the numbers.

import { chart } from './chart.js';
import { draw, h } from './dom.js';
import { brief, bytes, clock, count, plural } from './format.js';
import { fresh } from './fresh.js';
import { now, on } from './live.js';
import { badge, noTopics } from './notices.js';
import { link } from './router.js';
import { me } from './session.js';
import { linked, story } from './story.js';
import { figure, table } from './table.js';

const RECENT = 8;
const HALF_HOUR_MS = 30 * 60_000;
const STATES = { up: 'good', fenced: 'bad', stopping: 'warn' };

export function show(main, _place, signal) {
  const alert = h('div');
  const head = h('div');
  const health = h('section.health', { 'aria-label': 'Partitions' });
  const brokers = brokerTable(signal);
  main.append(alert, head, health, brokers.element);

  const look = (cluster) => {
    draw(head, heading(cluster));
    draw(health, partitions(cluster));
    const controller = cluster.controller.node_id;
    brokers.set(cluster.brokers.map((broker) => ({ ...broker, isController: broker.node_id === controller })));
  };
  on('cluster', look, signal);
  on('connection', () => now.cluster && look(now.cluster), signal);
  if (now.cluster) look(now.cluster);
  else fresh(['cluster'], { signal, alert, events: [], show: look });
  if (me.may_describe_cluster) activity(main, signal);
}

/** The traffic and the last events of the whole cluster. */
function activity(main, signal) {
  const traffic = chart({
    label: 'Throughput', signal, format: (value) => `${bytes(value)}/s`,
    lines: [
      { name: 'in', value: (sample) => sample.bytes_in },
      { name: 'out', value: (sample) => sample.bytes_out },
    ],
  });
  const records = chart({
    label: 'Records', signal, format: (value) => `${brief(value)}/s`,
    lines: [{ name: 'in', value: (sample) => sample.records_in }],
  });
  const recent = h('ol.story');
  const silent = h('div');
  const unheard = h('div');
  main.append(unheard, h('div.charts', null, traffic.element, records.element),
    h('section', null, h('h2', null, 'What happened last'), silent, recent,
      h('p', null, h('a', { href: '#/timeline' }, 'The whole timeline'))));

  let samples = [];
  const plot = () => {
    traffic.set(samples);
    records.set(samples);
  };
  fresh(['throughput'], {
    signal, alert: unheard, every: 60_000, events: [],
    show: (answer) => { samples = answer.samples; plot(); },
  });
  on('throughput', (sample) => {
    const isRecent = ({ at_ms: at }) => at > sample.at_ms - HALF_HOUR_MS && at < sample.at_ms;
    samples = samples.filter(isRecent).concat(sample);
    plot();
  }, signal);

  fresh(['timeline'], {
    signal, alert: silent, query: { limit: RECENT }, every: 60_000, events: ['timeline'],
    show: ({ events }) => draw(recent, events.length ? story(events) : h('li.hint', null, 'Nothing yet.')),
  });
}

function heading(cluster) {
  const { attention, brokers, controller, partitions: { total }, topics } = cluster;
  const up = brokers.filter((broker) => broker.state === 'up').length;
  if (now.connected === false) {
    return [
      h('h1.state.warn', null, `Not known since ${clock(now.lostSince, false)}`),
      h('p.facts', null, 'The node that served this page does not answer. What is below was so before.'),
    ];
  }
  const worst = attention.some((one) => one.severity === 'error') ? 'bad' : attention.length ? 'warn' : 'good';
  const problems = withEffects(attention);
  const sentence = problems.length
    ? `${plural(problems.length, 'thing needs', 'things need')} attention`
    : 'All is well';
  return [
    h(`h1.state.${worst}`, null, sentence),
    h('p.facts', null,
      `${up} of ${plural(brokers.length, 'broker')} up, ${plural(topics, 'topic')}, ${plural(total, 'partition')}`,
      me.may_describe_cluster ? '. ' : ' that you may see. ',
      controller.node_id == null ? 'No controller' : `Controller: node ${controller.node_id}`,
      `, term ${count(controller.term)}. Ottla ${cluster.version}.`),
    problems.length > 0 && h('ul.attention', { 'aria-live': 'polite' }, problems.map(problem)),
    topics === 0 && noTopics(),
  ];
}

/** The problems of their own, each with what follows from it. What has several causes stands below the last. */
function withEffects(attention) {
  const problems = attention.filter((one) => !one.caused_by?.length).map((one) => ({ ...one, effects: [] }));
  for (const effect of attention.filter((one) => one.caused_by?.length)) {
    problems.findLast((one) => effect.caused_by.includes(one.node_id))?.effects.push(effect);
  }
  return problems;
}

/** A cause is as bad as the worst that follows from it. */
function problem({ severity, topic, sentence, effects = [] }) {
  const isBad = effects.some((effect) => effect.severity === 'error');
  return h('li', { key: topic ?? sentence, class: isBad ? 'error' : severity },
    h('span', null, linked(sentence, topic, topic)),
    effects.length > 0 && h('ul', { 'aria-label': 'What follows from it' }, effects.map(problem)));
}

/** Partitions by health: what is well is one bar, what is not is a number that leads to the topics. */
function partitions({ partitions: counts }) {
  const kinds = [
    ['Offline', counts.offline, 'bad', 'offline'],
    ['Under min ISR', counts.under_min_isr, 'bad', 'under-replicated'],
    ['Under-replicated', counts.under_replicated, 'warn', 'under-replicated'],
    ['Not on their preferred leader', counts.not_preferred, 'calm', null],
  ];
  const well = counts.total - Math.max(counts.under_replicated, counts.offline);
  return [
    h('div.number', null, h('b', null, count(well)),
      h('span', null, `of ${count(counts.total)} partitions in sync`)),
    kinds.map(([name, value, kind, only]) => h('div.number', { class: value ? kind : '', 'data-live': true },
      h('b', null, count(value)),
      value && only ? h('a', { href: link(['topics'], { only }) }, name) : h('span', null, name))),
    counts.reassigned > 0 && h('div.number', { 'data-live': true },
      h('b', null, count(counts.reassigned)), h('a', { href: link(['cluster']) }, 'Being reassigned')),
  ];
}

function brokerTable(signal) {
  return table({
    label: 'Brokers', signal, key: (broker) => broker.node_id,
    mark: (broker) => (broker.state === 'up' ? '' : 'off'),
    columns: [
      {
        name: 'Broker', width: '11rem',
        cell: ({ node_id: node, isController }) => [`Broker ${node} `, isController && badge('controller', 'ink')],
      },
      { name: 'State', width: '6.5rem', live: true, cell: (broker) => badge(broker.state, STATES[broker.state]) },
      { name: 'Address', class: 'wide mono', cell: (broker) => `${broker.host}:${broker.port}` },
      { name: 'Rack', class: 'wide', width: '8rem', cell: (broker) => broker.rack ?? '–' },
      figure('Leads', '5rem', (broker) => broker.leaders, { live: true }),
      figure('Replicas', '6rem', (broker) => broker.replicas, { class: 'wide' }),
      figure('In sync', '6rem', (broker) => broker.in_sync, { class: 'roomy', live: true }),
    ],
  });
}
