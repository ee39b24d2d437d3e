// What the cluster tells by itself: one stream of events for the whole console, opened again when it breaks.

import { get, stream } from './api.js';
import { me } from './session.js';

// Nodes send something every 10 s: silence means that the node hangs or the network is gone.
const SILENCE_MS = 25_000;
// Browsers allow six connections to a host: tabs that nobody looks at give theirs back.
const HIDDEN_MS = 20_000;

const events = new EventTarget();

/** What was told last. `connected` is null until the first answer. */
export const now = { cluster: null, latest: null, connected: null, lostSince: null, error: null };

/**
 * Calls `then(data)` at each `cluster`, `timeline`, `throughput` or `connection`, and at `stranger` when the node no longer
 * knows who this is, until `signal` is aborted.
 */
export function on(name, then, signal) {
  events.addEventListener(name, (event) => then(event.detail), { signal });
}

function tell(name, detail) {
  events.dispatchEvent(new CustomEvent(name, { detail }));
}

function take(name, data) {
  if (name === 'cluster') now.cluster = data;
  if (name === 'timeline') now.latest = data;
  tell(name, data);
}

function connection(connected, error = null) {
  if (now.connected === connected && now.error?.message === error?.message) return;
  now.lostSince = connected ? null : (now.lostSince ?? Date.now());
  Object.assign(now, { connected, error });
  tell('connection', connected);
}

/** Whether the console may change some topics, groups or configurations. The brokers decide which. */
export const canChange = () => !now.cluster?.read_only && me.may_change_resources;

/** Whether it may change brokers, replicas and mirrors. */
export const canChangeCluster = () => !now.cluster?.read_only && me.may_change;

async function look(signal) {
  const cluster = await get(['cluster'], {}, signal).catch(() => null);
  if (cluster) take('cluster', cluster);
}

async function listen(signal) {
  for (let wait = 250; !signal.aborted; wait = Math.min(wait * 2, 4000)) {
    let error;
    // The node begins with the cluster as it is, so that nothing is missed between two streams.
    const opened = () => {
      wait = 250;
      connection(true);
    };
    try {
      await stream(['events'], {}, { signal, on: take, opened, silence: SILENCE_MS });
    } catch (reason) {
      error = reason;
    }
    if (signal.aborted) return;
    connection(false, error);
    if (error?.status === 401) tell('stranger');
    await new Promise((resolve) => setTimeout(resolve, wait));
  }
}

/** Begins to listen, and rests while the page is hidden for long. Resolves once the cluster was asked for. */
export function start() {
  let listening = new AbortController();
  let resting;
  listen(listening.signal);
  document.addEventListener('visibilitychange', () => {
    clearTimeout(resting);
    if (document.hidden) {
      resting = setTimeout(() => {
        listening.abort();
        // So that pages hear of the next connection, and ask for what they missed.
        now.connected = null;
      }, HIDDEN_MS);
    } else if (listening.signal.aborted) {
      listening = new AbortController();
      listen(listening.signal);
    }
  });
  return look(listening.signal);
}
