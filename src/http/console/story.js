// Events of the timeline as lines: when, and the sentence that says why.

import { h } from './dom.js';
import { clock, date } from './format.js';
import { link } from './router.js';

/** One line each. */
export function story(events) {
  return events.map((event) => h('li', { key: String(event.id), class: tone(event) },
    h('time', { title: `${date(event.at_ms)} ${clock(event.at_ms)}` }, clock(event.at_ms)), ' ',
    h('span', null, withLink(event))));
}

/** The sentence of an event. The node tells times of the day in UTC; here all times are the reader's. */
export function sentence({ at_ms: at, kind, sentence: text }) {
  // What somebody configured may look like a time.
  if (kind === 'config' || kind === 'access') return text;
  return text.replace(/\b\d\d:\d\d:\d\d\.\d{3}\b/g, (utc) => {
    const time = Date.parse(`${new Date(at).toISOString().slice(0, 10)}T${utc}Z`);
    return clock(time - at > DAY_MS / 2 ? time - DAY_MS : time);
  });
}

const DAY_MS = 86_400_000;

function withLink(event) {
  const { topic, partition } = event;
  return linked(sentence(event), topic, partition === null ? topic : `${topic}-${partition}`);
}

/** A text in which the name of a topic, or of its partition, is the way there. */
export function linked(text, topic, name) {
  const at = topic === null ? -1 : text.indexOf(name);
  if (at === -1) return text;
  const way = h('a', { href: link(['topics', topic, 'partitions']) }, name);
  return [text.slice(0, at), way, text.slice(at + name.length)];
}

/** Failures stand out by a line at the side; what follows a plan does not. */
function tone({ sentence: text }) {
  if (/→ none|unclean|has failed/.test(text)) return 'bad';
  return /out of service|left the ISR|connection|last heard|died|is throttled/.test(text) ? 'warn' : '';
}
