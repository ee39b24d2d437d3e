// The audit log, newest first. The node filters it, page by page.

import { get } from './api.js';
import { ask, search, select } from './dialog.js';
import { draw, h } from './dom.js';
import { count, plural, time } from './format.js';
import { badge, empty, problem } from './notices.js';
import { keep } from './router.js';
import { table } from './table.js';

const TEXTS = { principal: 'User', resource: 'Resource', operation: 'Operation', address: 'IP address' };
const RESULTS = { success: 'good', denied: 'bad', failure: 'warn', unknown: 'warn' };
/** So many events fill a screen. */
const ENOUGH = 50;
/** The pause in typing after which the node is asked: a filter may read the whole log. */
const TYPING_MS = 400;

/** A name must not turn the direction of the text behind it. */
const plain = (text) => text.replace(/[\u0080-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]/g,
  (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
const titled = (text) => h('span', { title: plain(text) }, plain(text));
const what = (event) => [
  event.action, event.resource_type && ` ${event.resource_type} ${JSON.stringify(event.resource)}`,
  event.ocsf.status_code && ` ${event.ocsf.status_code}`, event.count > 1 && ` (${count(event.count)} ×)`, event.details && `: ${event.details}`,
].filter(Boolean).join('');

export function audit(actions, query, signal) {
  const alert = h('div');
  const status = h('span.hint', { role: 'status' });
  const more = h('div.more');
  let events = new Map();
  let last = null;
  let reading;
  let timer;

  const list = table({
    label: 'Audit log', signal, key: (event) => event.uid, open: details,
    empty: () => last?.before === null && nothing(last.enabled, Object.values(filter()).some(Boolean)),
    columns: [
      { name: 'Result', width: '7em', cell: (event) => badge(event.result, RESULTS[event.result] ?? 'bad') },
      { name: 'Time', width: '12.5em', class: 'roomy', cell: (event) => time(event.at_ms) },
      { name: 'User', width: '14%', class: 'roomy', cell: (event) => titled(event.principal) },
      { name: 'Address', width: '9em', class: 'widest', cell: (event) => titled(event.address ?? '') },
      { name: 'Operation', width: '14%', class: 'wide', cell: (event) => titled(event.operation) },
      { name: 'What', cell: (event) => titled(event.result === 'gap' ? event.sentence : what(event)) },
    ],
  });

  const read = async (before) => {
    reading?.abort();
    reading = new AbortController();
    const mine = AbortSignal.any([signal, reading.signal]);
    if (before === undefined) [events, last] = [new Map(), null];
    const wanted = events.size + ENOUGH;
    draw(more);
    draw(status, 'Reading…');
    try {
      do {
        const { until, ...texts } = filter();
        const page = await get(['audit'], { ...texts, until_ms: until && Date.parse(until), before: last?.before }, mine);
        if (mine.aborted) return;
        last = page;
        page.events.forEach((event) => events.set(event.uid, event));
        list.set([...events.values()]);
      } while (last.before !== null && events.size < wanted);
      draw(alert);
      draw(status, plural(events.size, 'event'), last.before === null ? '' : ' so far');
      draw(more, last.before !== null && h('button', { type: 'button', onclick: () => read(last.before) }, 'Show older events'));
    } catch (error) {
      if (mine.aborted) return;
      list.set([...events.values()]);
      draw(status);
      draw(alert, problem(error, () => read(last?.before)));
    }
  };

  const changed = (wait) => {
    keep(filter());
    clearTimeout(timer);
    timer = setTimeout(() => signal.aborted || read(), wait);
  };
  const inputs = Object.entries(TEXTS).map(([name, label]) => [name, search(label, { value: query[name] ?? '', oninput: () => changed(TYPING_MS) })]);
  const results = [['', 'Every result'], ...Object.keys(RESULTS).map((name) => [name, name])];
  inputs.push(['result', select(results, query.result, { 'aria-label': 'Result', onchange: () => changed(0) })]);
  inputs.push(['until', h('input', { type: 'datetime-local', value: query.until ?? '', onchange: () => changed(0) })]);
  const filter = () => Object.fromEntries(inputs.map(([name, input]) => [name, input.value.trim() || null]));

  draw(actions, h('button', { type: 'button', onclick: () => read() }, 'Refresh'));
  read();
  return h('section', null, alert, h('div.toolbar', null, inputs.map(([name, input]) => (name === 'until' ? h('label', null, 'Until ', input) : input)), status), list.element, more);
}

function details(event) {
  // With the focus on its button, a long dialog would open at its end.
  const sentence = h('p.facts', { tabindex: -1, autofocus: true }, event.sentence);
  ask({ title: 'Audit event', wide: true, fields: [sentence, h('pre', null, plain(JSON.stringify(event.ocsf, null, 2)))] });
}

function nothing(isEnabled, isFiltered) {
  if (isFiltered) return empty('No event is like that');
  if (isEnabled) return empty('Nothing is recorded yet', h('p', null, 'Changes, refusals and failed logins appear here.'));
  return empty('The audit log is off', h('p', null, 'It needs authorizer.class.name, and ottla.audit.enable left at true.'));
}
