// The cluster's inside: the brokers, who keeps the metadata, the disks, and each broker's configuration.

import { brokers } from './brokers.js';
import { configs } from './configs.js';
import { draw, h } from './dom.js';
import { ago, bytes, count } from './format.js';
import { fresh } from './fresh.js';
import { now, on } from './live.js';
import { badge } from './notices.js';
import { keep } from './router.js';
import { figure, table } from './table.js';

/** Stands for all brokers in the place of an id. */
const ALL = 'all';

export function show(main, { query }, signal) {
  const alerts = [h('div'), h('div'), h('div'), h('div')];
  const facts = h('p.facts');
  const members = quorumTable(signal);
  const levels = h('p.facts');
  const releases = new Map();
  let quorum = { voters: [], observers: [] };
  const list = () => {
    const role = (voice) => (member) => ({
      ...member, role: member.node_id === quorum.leader ? 'leader' : voice, release: releases.get(member.node_id),
    });
    members.set([...quorum.voters.map(role('voter')), ...quorum.observers.map(role('observer'))]);
  };
  const disks = diskTable(signal);
  const keys = configs({ signal, whose: () => whose(shown), changed: () => again() });
  const unknown = h('div');
  const nodes = h('div.choices', { role: 'group', 'aria-label': 'Broker' });
  main.append(
    h('div.head', null, h('h1', null, 'Cluster')),
    brokers(signal).element,
    h('section', null, h('h2', null, 'Metadata quorum'), facts, levels, alerts[3], alerts[0], members.element),
    h('section', null, h('h2', null, 'Data directories'), alerts[1], disks.element),
    h('section', null, h('h2', null, 'Configuration'), nodes, unknown, alerts[2], keys.element));

  fresh(['quorum'], {
    signal, alert: alerts[0], every: 3000,
    show: (answer) => {
      quorum = answer;
      draw(facts,
        'Leader: ', quorum.leader == null ? 'none' : `node ${quorum.leader}`, `, term ${count(quorum.term)}`,
        `, committed up to ${count(quorum.high_watermark)}`,
        now.cluster && ['. Cluster id: ', h('code', null, now.cluster.cluster_id)]);
      list();
    },
  });
  fresh(['features'], {
    signal, alert: alerts[3], every: 10_000,
    show: ({ features, nodes: all }) => {
      all.forEach((node) => releases.set(node.node_id, node.release));
      draw(levels, features.map(feature));
      list();
    },
  });
  fresh(['log-dirs'], {
    signal, alert: alerts[1], every: 10_000,
    show: ({ nodes: all }) => disks.set(all.flatMap((node) => (node.directories.length
      ? node.directories.map((directory) => ({ ...directory, node_id: node.node_id }))
      : [{ node_id: node.node_id, path: '', error: node.error }]))),
  });

  // A broker's id, or ALL.
  let shown = null;
  let again = () => {};
  let asking = new AbortController();
  signal.addEventListener('abort', () => asking.abort());
  const anyUp = () => {
    const { brokers: all } = now.cluster;
    return (all.find((broker) => broker.state === 'up') ?? all[0]).node_id;
  };
  const look = (node) => {
    asking.abort();
    asking = new AbortController();
    shown = node;
    draw(unknown);
    keys.set([]);
    const ask = (id, show) => fresh(['brokers', String(id), 'configs'], {
      signal: asking.signal, alert: alerts[2], every: 60_000, events: [], show: (answer) => show(answer.configs),
    });
    // Only a broker tells which keys there are.
    if (node === ALL) again = forAll(ask, anyUp(), asking.signal, alerts[2], keys.set);
    else again = ask(node, keys.set);
    choices();
  };
  const choices = () => {
    const all = now.cluster?.brokers ?? [];
    if (!all.length) return;
    if (shown === null) {
      const ids = [ALL, ...all.map((broker) => String(broker.node_id))];
      const isThere = !query.node || ids.includes(query.node);
      look(query.node === ALL ? ALL : isThere && query.node ? Number(query.node) : anyUp());
      draw(unknown, !isThere && h('div.notice.warn', { role: 'alert' },
        h('strong', null, `There is no broker ${query.node}.`), ` This is the configuration of broker ${shown}.`));
      return;
    }
    const names = [...all.map(({ node_id: node }) => [node, `Broker ${node}`]), [ALL, 'All brokers']];
    draw(nodes, names.map(([node, text]) => h('button', {
      type: 'button', 'aria-pressed': String(node === shown), onclick: () => { keep({ node }); look(node); },
    }, text)));
  };
  on('cluster', choices, signal);
  choices();
}

function whose(node) {
  return {
    path: node === ALL ? ['brokers', 'configs'] : ['brokers', String(node), 'configs'],
    own: node === ALL ? 'broker_default' : 'broker',
    start: 'Brokers read this key only when they start: set it in the properties file of each, and restart them one '
      + 'after the other.',
  };
}

/** What is set for all brokers, among all keys that can be; gives how to ask for it again. */
function forAll(askBroker, broker, signal, alert, show) {
  let keys = [];
  let set = new Map();
  const merge = () => show(keys.filter((row) => !row.read_only).map((row) =>
    set.get(row.name) ?? { ...row, value: null, source: 'none' }));
  askBroker(broker, (all) => { keys = all; merge(); });
  return fresh(['brokers', 'configs'], {
    signal, alert, every: 60_000, events: [],
    show: (answer) => { set = new Map(answer.configs.map((row) => [row.name, row])); merge(); },
  });
}

/** A feature's level; where it can be raised, how. */
function feature({ name, level, possible, can_be_raised: canBeRaised }) {
  const option = name === 'metadata.version' ? `--metadata ${possible}` : `--feature ${name}=${possible}`;
  return [h('code', null, name), ` ${level}. `, canBeRaised && [
    `Every node knows ${possible}: `, h('code', null, `ottla features upgrade ${option}`),
    ' makes the cluster use it. ']];
}

function quorumTable(signal) {
  return table({
    label: 'Metadata quorum', signal, key: (member) => member.node_id,
    columns: [
      { name: 'Node', width: '8rem', cell: (member) => `Node ${member.node_id}` },
      { name: 'Release', class: 'roomy', width: '9rem', cell: (member) => member.release ?? '–' },
      { name: 'Role', live: true, cell: (member) => badge(member.role, member.role === 'leader' ? 'ink' : '') },
      figure('Log ends at', '9rem', (member) => member.log_end, { class: 'roomy' }),
      figure('Behind', '7rem', (member) => member.lag, { live: true }),
      figure('Caught up', '10rem', (member) => (member.role === 'leader' ? Date.now() : member.last_caught_up_ms),
        { class: 'wide', format: ago }),
    ],
  });
}

function diskTable(signal) {
  return table({
    label: 'Data directories', signal, key: (row) => `${row.node_id}:${row.path}`,
    columns: [
      { name: 'Broker', width: '7rem', cell: (row) => `Broker ${row.node_id}` },
      { name: 'Directory', class: 'mono', cell: directory },
      figure('Logs', '6rem', (row) => row.replicas, { class: 'wide' }),
      figure('Size', '7rem', (row) => row.size_bytes, { format: bytes }),
      { name: 'Disk', class: 'wide', width: '15rem', cell: usage },
    ],
  });
}

function directory({ path, error, is_cordoned: isCordoned }) {
  return h('span', { title: error ?? path }, path, error && [' ', badge(error, 'bad')], isCordoned && [' ', badge('cordoned', '')]);
}

function usage({ total_bytes: total, usable_bytes: usable }) {
  if (!total || usable == null) return '–';
  const used = 1 - usable / total;
  return h('span.usage', null,
    h('meter', { min: 0, max: 1, low: 0.8, high: 0.9, optimum: 0, value: String(used), 'aria-label': 'Used' }),
    ` ${bytes(usable)} free`);
}
