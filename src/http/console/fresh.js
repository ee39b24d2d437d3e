// Keeps what a page shows true: asked for again at every event that may have changed it, and now and then.

import { get } from './api.js';
import { draw, soon } from './dom.js';
import { on } from './live.js';
import { problem } from './notices.js';

// The last answers: a page that was seen before is there at once, and where it was scrolled to.
const last = new Map();

/**
 * Calls `show(data)` with what `path` answers. Errors are shown in `alert`, over data that stays. Returns
 * how to ask at once. `gone()` is called when there is no such thing, and gives what is said about that. One question is asked at a
 * time, however slow the node is.
 */
export function fresh(path, { signal, alert, show, gone, query, every = 5000, events = ['cluster'] }) {
  const key = JSON.stringify([path, query]);
  let isAsking = false;
  let isStale = false;
  // The node logs each denial, so only the user repeats such a request.
  let isDenied = false;
  const ask = async () => {
    isStale = true;
    if (isAsking) return;
    isAsking = true;
    while (isStale && !signal.aborted) {
      isStale = false;
      isDenied = false;
      try {
        const data = await get(path, query, signal);
        if (signal.aborted) return;
        if (last.size > 50) last.clear();
        last.set(key, data);
        draw(alert);
        show(data);
      } catch (error) {
        if (signal.aborted) return;
        isDenied = error.status === 403;
        const isGone = error.status === 404;
        if (isGone) last.delete(key);
        draw(alert, (isGone && gone?.()) || problem(error, ask));
      }
    }
    isAsking = false;
  };
  if (last.has(key)) show(last.get(key));
  const again = soon(() => signal.aborted || isDenied || ask(), 100);
  for (const event of events) on(event, again, signal);
  on('connection', (connected) => connected && again(), signal);
  const timer = setInterval(() => document.hidden || isAsking || isDenied || ask(), every);
  signal.addEventListener('abort', () => clearInterval(timer));
  ask();
  return ask;
}
