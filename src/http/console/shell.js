// What surrounds every page: where one is, whether the data is live, what happened last, light or dark.

import { draw, h, soon } from './dom.js';
import { clock, plural, time } from './format.js';
import { get } from './api.js';
import { jump } from './jump.js';
import { help, listen } from './keys.js';
import * as live from './live.js';
import { leave, mayOpen, me } from './session.js';
import { sentence } from './story.js';

const THEMES = { auto: ['light', '◐ Auto'], light: ['dark', '○ Light'], dark: ['auto', '● Dark'] };
const TITLES = {
  '': 'Overview', topics: 'Topics', groups: 'Groups', queues: 'Queues', cluster: 'Cluster', mirrors: 'Mirrors',
  security: 'Security', timeline: 'Timeline',
};

const byId = (id) => document.getElementById(id);

/** Marks the page in the navigation and in the window's title. */
export function arrived(section, name) {
  for (const anchor of document.querySelectorAll('nav a')) {
    const isHere = anchor.getAttribute('href') === `#/${section}`;
    if (isHere) anchor.setAttribute('aria-current', 'page');
    else anchor.removeAttribute('aria-current');
  }
  document.title = `${name ?? TITLES[section] ?? 'Overview'} · Ottla`;
}

function theme(turn) {
  const root = document.documentElement;
  if (turn) {
    root.dataset.theme = THEMES[root.dataset.theme]?.[0] ?? 'auto';
    localStorage.setItem('theme', root.dataset.theme);
  }
  byId('theme').textContent = THEMES[root.dataset.theme]?.[1] ?? THEMES.auto[1];
}

function connection() {
  const { connected, cluster, lostSince, error } = live.now;
  const bar = byId('connection').parentElement;
  bar.classList.toggle('lost', connected === false);
  if (connected === false) {
    // Another node has the same console: the one that served this page may not come back soon.
    const isOther = (broker) =>
      broker.console && broker.state === 'up' && broker.node_id !== cluster.node_id;
    const others = (cluster?.brokers ?? []).filter(isOther);
    const there = (broker) => new URL(location.hash || '#/', broker.console).href;
    draw(byId('connection'),
      `No connection since ${clock(lostSince, false)}, trying again. ${error?.status ? error.message : ''}`,
      others.map((broker) => [' ', h('a', { href: there(broker) }, `Open at node ${broker.node_id}`)]));
  } else {
    draw(byId('connection'), connected
      ? ['live', cluster && ` · node ${cluster.node_id}`, !live.canChange() && !live.canChangeCluster() && ' · read-only']
      : 'connecting');
  }
}

/** Says on every page that the node has heard no controller for a while, and what is missing. */
function outdated(cluster) {
  const old = cluster.out_of_date;
  byId('outdated').hidden = !old;
  if (old) {
    draw(byId('outdated'), h('strong', null, `Out of date: this is how the cluster was at ${time(old.since_ms)}.`),
      ' ', h('span', null, `Node ${cluster.node_id}: ${old.reason}.`));
  }
}

// Many things happen at once when a broker dies: the line shows one, and counts the others.
let burst = { at: 0, events: 0 };

function latest(event) {
  if (!event) return;
  const isBurst = Date.now() - burst.at < 3000;
  burst = { at: Date.now(), events: isBurst ? burst.events + 1 : 1, event };
  tell();
}

const tell = soon(() => {
  const { event, events } = burst;
  draw(byId('latest'), h('time', null, clock(event.at_ms, false)), ' ',
    events > 1 && h('b', null, `${plural(events, 'event')}, the last: `), sentence(event));
}, 250);

function user() {
  byId('leave').hidden = !me.user;
  byId('leave').textContent = `Log out ${me.user}`;
  byId('leave').title = `Log out ${me.user}`;
  for (const anchor of document.querySelectorAll('nav[aria-label=Pages] a, #latest')) {
    anchor.hidden = !mayOpen(anchor.hash.slice('#/'.length));
  }
}

/** Puts everything in motion that outlives a page. `known` resolves once the node knows who this is. */
export function dress(known) {
  theme(false);
  byId('theme').onclick = () => theme(true);
  byId('help').onclick = help;
  byId('leave').onclick = leave;
  byId('jump').onclick = jump;
  byId('skip').onclick = (event) => {
    event.preventDefault();
    byId('main').focus();
  };
  listen({ d: () => theme(true), '?': help, jump });
  live.on('connection', connection);
  live.on('cluster', connection);
  live.on('cluster', outdated);
  live.on('timeline', latest);
  known.then(user);
  known.then(() => (me.may_describe_cluster ? get(['timeline'], { limit: 1 }) : { events: [] }))
    .then(({ events }) => live.now.latest ?? latest(events[0]), () => {});
}
