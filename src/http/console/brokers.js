// The brokers side by side: what each has, and how one joins, gets its share, leaves, or is replaced.

import { get, patch, remove } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { bytes, plural } from './format.js';
import { fresh } from './fresh.js';
import { canChangeCluster } from './live.js';
import { progress, propose } from './moving.js';
import { badge, command, copy, problem } from './notices.js';
import { figure, table } from './table.js';

const STATES = { up: ['in service', 'good'], fenced: ['away', 'bad'], stopping: ['stopping', 'warn'] };

export function brokers(signal) {
  const alert = h('div');
  const actions = h('div.actions');
  const unused = h('div');
  let known = { brokers: [], controllers: [] };
  // Nothing else can begin until that has ended.
  let isMoving = true;
  let look = () => {};

  const act = (text, broker, then) => h('button.quiet', {
    type: 'button', disabled: isMoving, 'aria-label': `${text} broker ${broker.node_id}`, onclick: () => then(broker, known, again),
  }, text);
  const choices = (broker) => {
    if (!canChangeCluster()) return null;
    if (broker.replicas) return [act('Decommission', broker, decommission), act('Replace', broker, replace)];
    return broker.state === 'fenced' && act('Remove', broker, unregister);
  };
  const list = table({
    label: 'Brokers', signal, key: (broker) => broker.node_id, mark: (broker) => (broker.state === 'up' ? '' : 'off'),
    sort: { name: 'Broker', down: false },
    columns: [
      { name: 'Broker', width: '5.2rem', by: (broker) => broker.node_id, cell: (broker) => `Broker ${broker.node_id}` },
      { name: 'State', width: '5.8rem', live: true, cell: state },
      { name: 'Rack', class: 'wide', by: (broker) => broker.rack, cell: (broker) => broker.rack ?? '–' },
      figure('Leads', '5rem', (broker) => broker.leaders, { class: 'roomy', live: true }),
      figure('Replicas', '6rem', (broker) => broker.replicas, { class: 'roomy', live: true }),
      figure('Size', '6rem', (broker) => broker.size_bytes, { class: 'roomy', format: bytes }),
      figure('Free', '6.5rem', (broker) => broker.usable_bytes, { class: 'wide', format: bytes }),
      { name: 'Actions', width: '11.8rem', cell: choices },
    ],
  });
  const show = () => {
    draw(actions, canChangeCluster() && [
      h('button', { type: 'button', disabled: isMoving, onclick: () => balance(again) }, 'Balance'),
      h('button', { type: 'button', onclick: () => join(known) }, 'Add a broker'),
    ]);
    draw(unused, known.brokers.map((broker) => (broker.replicas ? closed(broker, again) : spare(broker, known, again))));
    list.set(known.brokers);
  };
  const moves = progress(signal, (isNow) => {
    isMoving = isNow;
    show();
    look();
  });
  look = fresh(['brokers'], {
    signal, alert, every: 4000,
    show: (answer) => {
      known = answer;
      show();
    },
  });
  const again = () => {
    moves.again();
    look();
  };
  return {
    element: h('section', null,
      h('div.head', null, h('h2', null, 'Brokers'), actions), moves.element, unused, alert, list.element),
  };
}

function state({ state: is, replicas, leaving, is_cordoned: isCordoned }) {
  if (is === 'up' && replicas > 0 && leaving === replicas) return badge('leaving', 'warn');
  return is === 'up' && isCordoned ? badge('cordoned', 'warn') : badge(...STATES[is]);
}

/** What may become of a broker that has nothing. */
function spare({ node_id: node, state: is, arriving, is_controller: isController, is_cordoned: isCordoned }, { controllers }, again) {
  if (arriving) return null;
  const say = (fact, ...more) => h('div.notice.calm', { key: node, role: 'status' }, h('span', null, h('b', null, fact), more));
  if (is === 'fenced') return say(`Broker ${node} is away and has no partitions.`, ' If it will not come back, remove it.');
  const disks = ' Before you discard its disks, look for .damaged files and -stray folders: they have not moved, and may have the last copy of records.';
  if (!isController) {
    return say(`Broker ${node} has no partitions, and may be switched off.`, disks, isCordoned
      ? [' The broker gets no new partitions. If it is to stay after all:', open(node, again)]
      : ' If it is to stay, “Balance” gives it its share.');
  }
  return say(`Broker ${node} has no partitions, but it is also one of the ${plural(controllers.length, 'controller')}.`,
    disks, ' Before you shut it down, remove it from the voters: ', command(`ottla metadata-quorum remove-controller --controller-id ${node}`));
}

/** A broker that was to leave, and has not. */
function closed({ node_id: node, state: is, leaving, is_cordoned: isCordoned }, again) {
  if (!isCordoned || is !== 'up' || leaving) return null;
  return h('div.notice.calm', { key: node, role: 'status' },
    h('span', null, h('b', null, `Broker ${node} is cordoned`), ': it keeps its partitions, and gets no new ones.'), open(node, again));
}

function open(node, again) {
  return canChangeCluster() && h('button', {
    type: 'button',
    onclick: ({ currentTarget: button }) => cordon(node, null).then(again, (error) => button.after(problem(error))),
  }, 'Uncordon');
}

function balance(done) {
  propose({
    title: 'Spread the partitions evenly', action: 'Begin', done,
    plan: () => [['plans', 'balance']],
    nothing: 'The partitions are spread evenly already: nothing needs to move.',
  });
}

const CORDONED = 'cordoned.log.dirs';

/** Keeps new replicas off a broker's directories, by their names or `*`; null lets them come again. */
function cordon(node, directories) {
  const change = directories == null ? { set: {}, delete: [CORDONED] } : { set: { [CORDONED]: directories }, delete: [] };
  return patch(['brokers', String(node), 'configs'], change);
}

/** New topics shall not go to a broker that leaves. Without that, too, it can be emptied. */
async function close({ node_id: node, state: is, is_cordoned: isCordoned }) {
  if (is !== 'up' || isCordoned) return null;
  try {
    const { configs } = await get(['brokers', String(node), 'configs']);
    const before = configs.find((config) => config.name === CORDONED && config.source === 'broker')?.value;
    await cordon(node, '*');
    return () => cordon(node, before).catch(() => {});
  } catch {
    return null;
  }
}

function decommission(broker, _known, done) {
  const { node_id: node } = broker;
  propose({
    title: `Move everything off broker ${node}`, action: 'Begin', done, first: () => close(broker),
    plan: () => [['plans', 'without-broker', String(node)]],
    nothing: `Broker ${node} has no partitions, and may be switched off.`,
    fields: () => [h('p', null, 'The other brokers get what it has, and it gets nothing new. Once it has nothing any more, it may be switched off; this page says so.')],
  });
}

function replace(leaving, { brokers: all }, done) {
  const { node_id: node } = leaving;
  const others = all.filter((broker) => broker.node_id !== node && broker.state === 'up' && !broker.is_cordoned)
    .sort((a, b) => a.replicas - b.replicas);
  const successor = select(others.map((broker) =>
    [broker.node_id, `Broker ${broker.node_id}, with ${plural(broker.replicas, 'replica')}`]), others[0]?.node_id, { autofocus: true });
  propose({
    title: `Replace broker ${node}`, action: 'Begin', done, first: () => close(leaving),
    plan: () => successor.value && [['plans', 'without-broker', String(node)], { successor: successor.value }],
    nothing: `Broker ${node} has no partitions, and may be switched off.`,
    fields: (look) => {
      successor.onchange = look;
      return [others.length
        ? field('The broker that gets everything', successor, 'A new one, that has nothing yet')
        : h('p', null, 'No other broker is in service. Start one first.')];
    },
  });
}

function unregister({ node_id: node }, _known, done) {
  ask({
    title: `Remove broker ${node}?`, action: 'Remove', danger: true,
    fields: [h('p', null, 'It has no partitions and is switched off. The cluster forgets it. If it is started again, it joins as a new one.')],
    submit: async () => {
      await remove(['brokers', String(node)]);
      done();
    },
  });
}

/** The configuration with which one more broker finds this cluster. */
function join({ brokers: all, controllers }) {
  const taken = [...all, ...controllers].map((one) => one.node_id);
  const text = [
    `node.id=${Math.max(...taken) + 1}`,
    'process.roles=broker',
    'controller.listener.names=CONTROLLER',
    `controller.quorum.bootstrap.servers=${controllers.map((one) => `${one.host}:${one.port}`).join(',')}`,
    'listeners=PLAINTEXT://:9092',
    'advertised.listeners=PLAINTEXT://the-name-of-the-new-machine:9092',
    'log.dirs=/var/lib/ottla',
  ].join('\n');
  ask({
    title: 'Add a broker', wide: true,
    fields: [
      h('p', null, 'On the new machine, put this into server.properties, with its own name and directory. Listeners and security are as on '
        + 'the other brokers.'),
      h('pre', { tabindex: 0 }, text),
      h('p', null, copy(text)),
      h('p', null, 'Then start it there: ', h('code', null, 'ottla broker --config server.properties')),
      h('p.hint', null, 'It appears here by itself, with no partitions. “Balance” gives it its share.'),
    ],
  });
}
