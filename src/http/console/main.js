// The console: which page an address means.
//
// - pages: overview, topics, topic (with messages, partitions, configs, events), groups, group, cluster, timeline
// - messages: seeking (where and what for), reading (how they come), record (one in full), produce, export; found
//   marks what was searched, long draws what is long
// - streams: the tasks and the topology on the page of a streams group
// - whole topics: copying, purge
// - queues: share groups; queue shows one, letters its dead letters, and redrive sends those back; sleepers shows its
//   records that wait for a time, and waking wakes or cancels those
// - brokers: their list; moving shows what a plan for them costs, and how far it is
// - mirrors: topics on their way here from another cluster; promotion makes them writable
// - security: acls, users, quotas, audit
// - parts: table, chart, story, dialog, notices; dom draws them, format writes numbers and times
// - what is asked and heard: api (requests), live (events), fresh (both, for what is shown)
// - who uses the console: session, signin
// - around the pages: router (addresses), shell (what surrounds them), keys, jump, theme

import { draw } from './dom.js';
import * as live from './live.js';
import { needs, problem } from './notices.js';
import { start } from './router.js';
import { mayOpen } from './session.js';
import { arrived, dress } from './shell.js';
import { signIn } from './signin.js';

// A page is loaded when it is first opened. Each exports `show(main, place, signal)`; the signal is
// aborted when the page is left, and ends all that it began.
const PAGES = {
  '': () => import('./overview.js'),
  topics: () => import('./topics.js'),
  topic: () => import('./topic.js'),
  groups: () => import('./groups.js'),
  group: () => import('./group.js'),
  queues: () => import('./queues.js'),
  queue: () => import('./queue.js'),
  cluster: () => import('./cluster.js'),
  mirrors: () => import('./mirrors.js'),
  security: () => import('./security.js'),
  timeline: () => import('./timeline.js'),
};
const ONE = { topics: 'topic', groups: 'group', queues: 'queue', security: 'security' };

let leaving = new AbortController();
// Pages need to know whether anything may be changed.
const known = signIn().then(live.start);

async function show(place) {
  leaving.abort();
  leaving = new AbortController();
  const { signal } = leaving;
  const [section = '', name] = place.path;
  const main = document.getElementById('main');
  arrived(section, section === 'security' ? undefined : name);
  try {
    const [page] = await Promise.all([(PAGES[name ? ONE[section] : section] ?? PAGES[''])(), known]);
    if (signal.aborted) return;
    const isFirst = main.querySelector('h1') === null;
    main.replaceChildren();
    // The audit log names its own missing right.
    if (mayOpen(section) || (section === 'security' && name === 'audit')) page.show(main, place, signal);
    else draw(main, needs('Describe on the Cluster'));
    // Who came by a link that is gone now goes on in the new page.
    if (!isFirst && document.activeElement === document.body) main.focus({ preventScroll: true });
  } catch (error) {
    draw(main, problem(error, () => location.reload()));
  }
}

dress(known);
live.on('stranger', signIn);
start(show);
// The other pages follow once the first is there, so that they open at once, even while this node is down.
setTimeout(() => Object.values(PAGES).forEach((load) => load().catch(() => {})), 1000);
