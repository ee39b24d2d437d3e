// The schemas of a topic's records: their versions, and what changed between them.

import { draw, h } from './dom.js';
import { fresh } from './fresh.js';
import { canChange } from './live.js';
import { command, empty, option } from './notices.js';
import { register } from './register.js';

/** More lines than this are not compared: that would take the browser too long. */
const MOST_LINES = 1500;

export function schemas(topic, signal) {
  const alert = h('div');
  const place = h('div');
  // What was opened stays open when the list is drawn again.
  const open = new Map();
  const actions = h('div.actions');
  const again = fresh(['topics', topic, 'schemas'], {
    signal, alert, every: 10_000,
    show: ({ subjects }) => {
      draw(actions, canChange() && h('button.primary', { type: 'button', onclick: () => register(topic, subjects, again) }, 'Register a schema…'));
      draw(place, subjects.length === 0 ? nothing(topic) : subjects.map((it) => subject(it, open)));
    },
  });
  return {
    element: h('section', null, h('div.told', null,
      h('p.hint', null, 'Registered for this topic. Records name them, and readers find them by their ids.'), actions), alert, place),
  };
}

function subject({ name, compatibility, versions }, open) {
  return h('section.part', { key: name },
    h('h2', null, name), h('p.facts', null, `New versions must be compatible: ${compatibility}`),
    versions.map((version, index) => one(`${name}:${version.version}`, version, versions[index + 1], index === 0, open)));
}

function one(key, version, earlier, isLatest, open) {
  const isOpen = open.get(key) ?? isLatest;
  const title = `Version ${version.version}`;
  return h('details', { key, open: isOpen, ontoggle: (event) => open.set(key, event.currentTarget.open) },
    h('summary', null, title, h('span.hint', null, ` id ${version.id}, ${version.type}`)),
    reasons(`Readers with version ${version.version} do not understand earlier records`, version.cannot_read_earlier),
    reasons('Readers with the version before do not understand its records', version.unreadable_for_earlier),
    h('pre', { tabindex: 0, 'aria-label': title }, compared(earlier?.text, version.text)));
}

function reasons(title, sentences) {
  return sentences.length > 0 && h('div.notice', null, h('strong', null, title),
    h('ul', null, sentences.map((sentence) => h('li', null, sentence))));
}

/** The lines of `text`; what is new since `before` is marked, and what is gone is struck out. */
function compared(before, text) {
  const now = text.split('\n');
  const old = before?.split('\n') ?? now;
  if (now.length > MOST_LINES || old.length > MOST_LINES) return text;
  return changes(old, now).map(([mark, line]) => (mark ? h(mark, null, `${line}\n`) : `${line}\n`));
}

/** Which lines are kept (''), new ('ins') and gone ('del'), by their longest common sequence. */
function changes(old, now) {
  // A comma at the end comes and goes with the line that follows.
  const isSame = (i, j) => old[i].replace(/,$/, '') === now[j].replace(/,$/, '');
  const common = Array.from({ length: old.length + 1 }, () => new Uint16Array(now.length + 1));
  for (let i = old.length - 1; i >= 0; i -= 1) {
    for (let j = now.length - 1; j >= 0; j -= 1) {
      common[i][j] = isSame(i, j) ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
    }
  }
  const lines = [];
  let i = 0;
  let j = 0;
  while (i < old.length || j < now.length) {
    if (i < old.length && j < now.length && isSame(i, j)) {
      lines.push(['', now[j]]);
      i += 1;
      j += 1;
    } else if (j === now.length || (i < old.length && common[i + 1][j] >= common[i][j + 1])) {
      lines.push(['del', old[i]]);
      i += 1;
    } else {
      lines.push(['ins', now[j]]);
      j += 1;
    }
  }
  return lines;
}

function nothing(topic) {
  return empty('No schema is registered for this topic',
    h('p', null, 'Serializers register them, or you do:'),
    command(`ottla schemas register ${option('--subject', `${topic}-value`)} order.avsc`));
}
