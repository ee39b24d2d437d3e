// What is said beside the data: errors, empty places, commands to copy.

import { h } from './dom.js';
import { canChange, now } from './live.js';
import { link } from './router.js';
import { me } from './session.js';

/** An error of the API, where it happened and in its own words. */
export function problem(error, again) {
  if (!error) return null;
  if (!error.code) console.error(error);
  return h('div.notice.error', { role: 'alert' },
    h('strong', null, error.code ?? 'This page has failed'), ' ', h('span', null, error.message),
    again && h('button', { type: 'button', onclick: again }, 'Try again'));
}

/** Stands for what the user may not see. */
export const needs = (right) => problem({ code: 'NOT_ALLOWED', message: `that requires the permission ${right}` });

/** A place with nothing in it, and what to do about that. */
export function empty(title, ...more) {
  return h('div.empty', null, h('h2', null, title), ...more);
}

/** What a cluster that was just started needs.  */
export function noTopics() {
  return empty(me.user ? 'There are no topics that you may see' : 'There are no topics yet',
    canChange() && h('p', null, h('a.button', { href: link(['topics'], { new: 1 }) }, 'Create a topic')),
    h('p', null, 'A topic holds messages. In a terminal:'), command('ottla topics --create --topic orders --partitions 3'));
}

/** An option with its value for a shell, whatever a client has put into the value. */
export function option(name, value) {
  const hex = (byte) => `\\x${byte.toString(16).padStart(2, '0')}`;
  const escaped = () => value.replace(/[^\w .:-]/gu, (letter) => Array.from(new TextEncoder().encode(letter), hex).join(''));
  const word = /^[\w.:-]+$/.test(value) ? value : /[\p{Cc}\p{Cf}]/u.test(value) ? `$'${escaped()}'` : `'${value.replaceAll("'", "'\\''")}'`;
  // A word with a dash would pass for another option.
  return `${name}${value.startsWith('-') ? '=' : ' '}${word}`;
}

/** A command for the terminal, which asks this cluster wherever it is typed. */
export function command(start) {
  const broker = now.cluster?.brokers[0];
  const text = broker ? `${start} ${option('--bootstrap-server', `${broker.host}:${broker.port}`)}` : start;
  return h('div.command', null, h('code', { tabindex: 0 }, text), copy(text));
}

/** Copies `text`, or what it brings where it is a function. */
export function copy(text, label = 'Copy') {
  return h('button.quiet', {
    type: 'button',
    onclick: async ({ currentTarget: button }) => {
      // The clipboard is only there for pages of this machine and over TLS.
      const copying = async () => navigator.clipboard.writeText(typeof text === 'function' ? await text() : text);
      const done = navigator.clipboard && await copying().then(() => true, () => false);
      button.textContent = done ? 'Copied' : 'Select it and press Ctrl C';
      setTimeout(() => { button.textContent = label; }, 1500);
    },
  }, label);
}

/** A value among few, as a coloured word. */
export function badge(text, kind = '') {
  return h(`span.badge${kind && `.${kind}`}`, null, text);
}
