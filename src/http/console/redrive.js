// Sending dead letters back: first what that would do, then how far it is. The node goes on whether somebody looks or not.

import { get, post, remove } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { count, lasting, plural } from './format.js';
import { canChange } from './live.js';
import { problem } from './notices.js';
import { headerRows, keyAndValue } from './produce.js';

const PAUSE_MS = 700;
const RATE = 100;
const MOST_REDRIVES = 3;
const COUNT_HEADER = 'ottla.redrive.count';

const path = (queue) => ['queues', queue, 'redrive'];
const number = (value, more) => h('input', { type: 'number', min: 1, max: 1e9, required: true, value, ...more });
const limitField = (input) => field('Skip a record after this many redrives', input, 'So that one that always fails does not go round for ever');
const trustField = (input) => h('label.check', null, input, 'The source was not deleted and created again since (asked where that is in doubt)');

function everybody(topics) {
  return h('div.notice.warn', null, h('span', null, `Every group that reads ${topics.join(' or ')} gets what is redriven, not only this queue. `
    + 'To them it is a new record, even if they have processed the original.'));
}

function skips({ skips: named, skipped, unsearched, unreadable }) {
  return (skipped + unsearched + unreadable.length) > 0 && h('ul.sentences', null,
    named.map(({ letter, reason }) => h('li', null, `Dead letter ${letter} is skipped: ${reason}.`)),
    skipped > named.length && h('li', null, `${count(skipped - named.length)} more are skipped.`),
    unsearched > 0 && h('li', null, `${plural(unsearched, 'dead letter')} could not be searched: the originals cannot be read.`),
    unreadable.length > 0 && h('li', null, `Partitions without a leader are left out: ${unreadable.join(', ')}.`));
}

/** Sends back what `search` finds, or all, after a dry run. `begun()` is called once the node is at it. */
export function sendMany(queue, search, begun) {
  const chosen = search ? { search } : { all: true };
  const outcome = h('div.proposal', { role: 'status' });
  const rate = number(RATE, { oninput: () => tell() });
  const limit = number(MOST_REDRIVES, { oninput: () => limit.validity.valid && dryRun() });
  const trust = h('input', { type: 'checkbox', onchange: () => dryRun() });
  let dry = null;
  let trying = new AbortController();
  let ready;
  const tell = () => {
    if (!dry) return;
    const isAll = dry.state === 'done';
    const time = rate.validity.valid && dry.sent > 0 && `, in ${isAll ? 'about' : 'more than'} ${lasting(dry.sent / rate.value)}`;
    draw(outcome,
      h('p', null, h('b', null, `${isAll ? '' : 'At least '}${plural(dry.sent, 'dead letter')}`), ' would be redriven', time, '.',
        !isAll && ` The dry run has left ${count(dry.left_offsets)} uncounted.`),
      h('div.preview', null, skips(dry)), dry.sent > 0 && everybody(dry.topics));
  };
  async function dryRun() {
    trying.abort();
    trying = new AbortController();
    const { signal } = trying;
    dry = null;
    ready(false);
    draw(outcome, h('p.hint', null, 'A dry run counts the dead letters…'));
    try {
      dry = await post(path(queue), { ...chosen, trust_source: trust.checked, max_redrives: Number(limit.value) }, signal);
      ready(dry.sent > 0 || dry.state !== 'done');
      tell();
    } catch (error) {
      if (!signal.aborted) draw(outcome, problem(error, dryRun));
    }
  }
  ask({
    title: search ? 'Redrive all dead letters that match?' : 'Redrive all dead letters?', action: 'Redrive', wide: true,
    waits: (given) => { ready = given; },
    fields: [outcome, h('div.pair', null, field('Records per second', rate), limitField(limit)), trustField(trust),
      h('p.hint', null, 'Each goes to the partition that it came from. Dead letters that were redriven before, or that arrive while it runs, are left out.')],
    submit: async () => {
      await post(path(queue), { ...chosen, trust_source: trust.checked, rate: Number(rate.value), max_redrives: Number(limit.value), execute: true });
      begun();
    },
  }).then(() => trying.abort());
  dryRun();
}

/** Sends back one letter: as it is, or with `edits` as the form says. */
export async function sendOne(queue, letter, edits, begun) {
  const { source, message, is_redriven: again } = letter;
  const [key, value] = edits ? await keyAndValue(source.topic, message) : [];
  const headers = headerRows((message?.headers ?? []).filter(([name]) => name !== COUNT_HEADER));
  const limit = number(MOST_REDRIVES);
  const trust = h('input', { type: 'checkbox' });
  if (edits) value.input.autofocus = true;
  ask({
    title: `Redrive dead letter ${letter.letter}${again ? ' again' : ''}?`, action: 'Redrive', wide: edits,
    fields: [
      h('p', null, `It goes to the end of ${source.topic}-${source.partition}.`, again && ' It was redriven before.'),
      ...(edits ? [key.element, value.element, headers.element] : []),
      ...(edits || letter.is_copy ? [] : [trustField(trust)]),
      ...(letter.redrives >= MOST_REDRIVES ? [limitField(limit)] : []), everybody([source.topic]),
    ],
    submit: async () => {
      const record = edits ? { key: key.read(), value: value.read(), headers: headers.read() } : undefined;
      const done = await post(path(queue), { letter: letter.letter, record, again, trust_source: trust.checked,
        max_redrives: Number(limit.value), execute: true });
      // The form stays, with what was typed.
      const why = done.reason ?? done.skips[0]?.reason;
      if (why) throw Object.assign(new Error(`${why}.`), { code: done.sent ? 'Sent, but' : 'Not sent:' });
      begun();
    },
  });
}

/**
 * Shows in `place` how far a redrive is, and calls `ended()` behind it. Returns what to call when one was begun here.
 */
export function follow(queue, place, signal, ended) {
  let wasRunning = false;
  let timer;
  const look = async () => {
    const { redrive: it } = await get(path(queue), {}, signal);
    if (signal.aborted) return;
    const isRunning = it?.state === 'running';
    // Who comes later need not hear that all went well.
    const isNews = it && (isRunning || wasRunning || it.state === 'failed');
    draw(place, isNews && told(it, () => remove(path(queue)).catch(refuse), () => draw(place)));
    if (wasRunning && !isRunning) ended();
    wasRunning = isRunning;
    clearTimeout(timer);
    if (isRunning) timer = setTimeout(again, PAUSE_MS);
  };
  const again = () => signal.aborted || look().catch(refuse);
  const refuse = (error) => signal.aborted || draw(place, problem(error, again));
  again();
  return () => {
    wasRunning = true;
    again();
  };
}

function told(it, stop, close) {
  const sent = `${plural(it.sent, 'dead letter')} redriven${it.skipped ? `, ${count(it.skipped)} skipped` : ''}`;
  const line = (kind, parts, button) => h(`div.notice.${kind}`, { key: it.state, role: 'status' },
    h('span', null, parts, button), it.state !== 'running' && skips(it));
  const closing = h('button', { type: 'button', onclick: close }, 'Close');
  switch (it.state) {
    case 'running':
      return line('calm', [h('progress', { max: it.total_offsets || 1, value: it.total_offsets - it.left_offsets, 'aria-label': 'Redriven' }),
        ` ${sent} at ${count(it.rate)} a second, ${count(it.left_offsets)} to look at.`],
      canChange() && h('button', { type: 'button', onclick: stop }, 'Stop'));
    case 'done':
      return line(skips(it) ? 'warn' : 'good', `Done: ${sent}.`, closing);
    case 'stopped':
      return line('warn', `Stopped: ${sent}. The others are still here.`, closing);
    default:
      return line('error', [h('strong', null, 'The redrive has failed. '), `${sent}. ${it.reason}`], closing);
  }
}
