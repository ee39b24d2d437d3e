// One topic: its messages, its partitions and its configuration, each with an address of its own.

import { post, remove } from './api.js';
import { configs } from './configs.js';
import { copy, follow } from './copying.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { plural, sizeOf } from './format.js';
import { fresh } from './fresh.js';
import { canChange, canChangeCluster } from './live.js';
import { messages } from './messages.js';
import { propose } from './moving.js';
import { empty, needs } from './notices.js';
import { partitions } from './partitions.js';
import { producers } from './producers.js';
import { purge } from './purge.js';
import { readers } from './readers.js';
import { go, link } from './router.js';
import { schemas } from './schemas.js';
import { me } from './session.js';
import { storage } from './storage.js';
import { events } from './timeline.js';
import { create } from './topics.js';

const TABS = {
  '': 'Messages', partitions: 'Partitions', storage: 'Storage', producers: 'Producers', groups: 'Groups',
  schemas: 'Schemas', configuration: 'Configuration', events: 'Events',
};

export function show(main, { path: [, name, tab = ''], query }, signal) {
  const alert = h('div');
  const facts = h('p.facts');
  const actions = h('div.actions');
  const place = h('div');
  const tabs = h('nav.tabs', { 'aria-label': `Topic ${name}` }, Object.entries(TABS).map(([at, text]) =>
      h('a', {
        href: link(['topics', name, at].filter(Boolean)), 'aria-current': at === tab ? 'page' : null,
      }, text)));
  const storageTab = tabs.children[Object.keys(TABS).indexOf('storage')];
  storageTab.hidden = tab !== 'storage';
  tabs.children[Object.keys(TABS).indexOf('events')].hidden = !me.may_describe_cluster;
  const copied = h('div');
  const moving = h('div');
  main.append(
    h('p.crumbs', null, h('a', { href: '#/topics' }, 'Topics')),
    h('div.head', null, h('h1', null, name), actions), facts, moving, copied, alert, tabs, place);

  const parts = {
    '': (whileThere) => messages(name, query, whileThere),
    partitions,
    storage: (whileThere) => storage(name, whileThere),
    producers: (whileThere) => producers(name, whileThere),
    schemas: (whileThere) => schemas(name, whileThere),
    groups: (whileThere) => readers(name, whileThere),
    configuration: (whileThere) => configs({
      signal: whileThere, whose: () => ({ path: ['topics', name, 'configs'], own: 'topic' }), changed: () => again(),
    }),
    events: (whileThere) => ({ element: events(name, query, whileThere) }),
  };
  let part = null;
  let isFollowed = false;
  // Other messages are there than those that are shown.
  const renew = () => {
    place.replaceChildren();
    part = null;
    there.abort();
    there = new AbortController();
    again();
  };
  let there = new AbortController();
  const again = fresh(['topics', name], {
    signal, alert, every: tab === 'partitions' ? 2000 : 10_000, events: ['cluster', 'timeline'],
    gone: () => {
      tabs.hidden = true;
      [facts, actions, moving, copied, place].forEach((element) => element.replaceChildren());
      there.abort();
      there = new AbortController();
      part = null;
      return unknown(name);
    },
    show: (topic) => {
      tabs.hidden = false;
      storageTab.hidden = tab !== 'storage' && !isTiered(topic);
      draw(facts, summary(topic));
      draw(moving, mirrored(topic), underWay(topic));
      draw(actions, !topic.internal && [
        canChange() && !topic.mirrored_from && h('button', { type: 'button', onclick: () => grow(topic, again) }, 'Add partitions'),
        canChangeCluster() && h('button', { type: 'button', onclick: () => replicate(topic, again) }, 'Replicas'),
        canChange() && [
          h('button', { type: 'button', onclick: () => copy(topic) }, 'Copy'),
          h('button.danger', { type: 'button', onclick: () => purge(topic, renew) }, 'Purge'),
          h('button.danger', { type: 'button', onclick: () => drop(name) }, 'Delete'),
        ],
      ]);
      if (!part) {
        part = parts[tab in parts ? tab : ''](AbortSignal.any([signal, there.signal]));
        place.append(part.element);
      }
      if (!isFollowed) follow(name, copied, signal, renew);
      isFollowed = true;
      // Every topic has some.
      if (tab === 'configuration' && !topic.configs.length) draw(alert, needs(`DescribeConfigs on the Topic ${name}`));
      part.set?.(tab === 'configuration' ? topic.configs : topic.partitions);
    },
  });
}

const isTiered = ({ configs: all }) =>
  all.some(({ name, value }) => name === 'remote.storage.enable' && value?.trim().toLowerCase() === 'true');

function summary(topic) {
  // Who leads a partition knows where it ends.
  const known = topic.partitions.filter((partition) => partition.end_offset != null);
  const sum = (of) => known.reduce((total, partition) => total + (of(partition) ?? 0), 0);
  const records = sum((partition) => partition.end_offset - partition.start_offset);
  const own = topic.configs.filter((config) => config.source === 'topic');
  return [
    plural(topic.partitions.length, 'partition'), ' × ',
    plural(replicas(topic), 'replica'),
    known.length > 0 && `, ${plural(records, 'offset')}, ${sizeOf(known)}`,
    known.some((partition) => partition.size_bytes != null) && isTiered(topic) && ' local',
    known.length < topic.partitions.length && `, ${plural(topic.partitions.length - known.length, 'partition')} not known`,
    own.map((config) => `, ${config.name}=${config.value}`),
  ];
}

/** How many each partition has, or will have once its new ones have everything. */
function replicas({ partitions: [first] }) {
  return first ? first.replicas.length - first.removing.length : 0;
}

function mirrored({ mirrored_from: source }) {
  return source && h('div.notice.calm', { role: 'status' },
    h('span', null, `Mirrored from ${source}. Producers are refused until it is promoted. `,
      h('a', { href: link(['mirrors']) }, 'How far that is')));
}

function underWay({ partitions: all }) {
  const moving = all.filter((partition) => partition.adding.length + partition.removing.length > 0).length;
  return moving > 0 && h('div.notice.calm', { role: 'status' },
    h('span', null, `${plural(moving, 'partition is', 'partitions are')} being reassigned. `,
      h('a', { href: link(['cluster']) }, 'How far that is')));
}

function unknown(name) {
  return empty(`There is no topic “${name}”`,
    h('p', null, 'It may have been deleted, or its name is written in another way.'),
    h('p', null, canChange() && h('button.primary', { type: 'button', onclick: () => create(name) }, 'Create it'), ' ',
      h('a', { href: link(['topics']) }, 'All topics')));
}

function grow(topic, done) {
  const now = topic.partitions.length;
  const total = h('input', { type: 'number', min: now + 1, value: now + 1, required: true, autofocus: true });
  ask({
    title: 'Add partitions', action: 'Add',
    fields: [field('Partitions in all', total,
      `There are ${now} now. You cannot remove partitions later, and keys may go to other partitions than before.`)],
    submit: async () => {
      await post(['topics', topic.name, 'partitions'], { total: Number(total.value) });
      done();
    },
  });
}

function replicate(topic, done) {
  const now = replicas(topic);
  const number = h('input', { type: 'number', min: 1, value: now, required: true, autofocus: true });
  propose({
    title: `Replicas of ${topic.name}`, action: 'Begin', done,
    plan: () => number.validity.valid && [['plans', 'topics', topic.name], { replicas: number.value }],
    nothing: 'Every partition has that many: nothing needs to change.',
    fields: (look) => {
      number.oninput = look;
      return [field('Replicas of each partition', number,
        `Now: ${now}. Each is on another broker: more of them survive more lost machines, and take more room.`)];
    },
  });
}

function drop(name) {
  ask({
    title: 'Delete this topic?', action: 'Delete', danger: true, typed: name,
    fields: [h('p', null, 'All its messages are deleted for good, on every broker.')],
    submit: async () => {
      await remove(['topics', name]);
      go(['topics']);
    },
  });
}
