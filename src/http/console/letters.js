// A queue's dead letters, or those that a search finds, in one list with one letter open beside it.

import { get } from './api.js';
import { search, select } from './dialog.js';
import { draw, h } from './dom.js';
import { count, plural, time } from './format.js';
import { finder } from './found.js';
import { canChange } from './live.js';
import { badge, command, empty, option, problem } from './notices.js';
import { contents, isCut, isTooLong, preview } from './record.js';
import { follow, sendMany, sendOne } from './redrive.js';
import { keep, link } from './router.js';
import { table } from './table.js';

const PAGE = 100;
const TIMES = [['', 'Of any age'], [1, 'Of the last hour'], [24, 'Of the last day']];
const PARTS = [['any', 'Anywhere'], ['key', 'In keys'], ['value', 'In values'], ['header', 'In headers']];

export function letters(queue, query, signal) {
  let topic;
  let inTopic;
  let rows = [];
  let chosen = query.at ?? null;
  /** What the list shows: its parameters, and how far it is. */
  let listing = null;

  const text = search('Search the records', { value: query.q ?? '', oninput: () => text.value || begin() });
  const part = select(PARTS, query.in, { 'aria-label': 'Where to search', onchange: () => begin() });
  const hours = select(TIMES, query.hours, { 'aria-label': 'Age', onchange: () => begin() });
  const withSent = h('input', { type: 'checkbox', checked: query.sent === '1', onchange: () => begin() });
  const about = h('p.facts');
  const progress = h('div');
  const alert = h('div');
  const told = h('div.told');
  const more = h('div.more');
  const detail = h('aside.detail', { 'aria-label': 'Dead letter', hidden: true });
  const list = table({
    label: 'Dead letters', signal, key: (row) => row.letter, open: choose, walked: choose, chosen: (row) => row.letter === chosen,
    empty: () => listing?.next === null && nothing(listing),
    columns: [
      { name: 'Position', width: '6.5rem', cell: (row) => row.letter },
      { name: 'Failed at', width: '12.5rem', class: 'wide mono', cell: (row) => time(row.died_at_ms) },
      { name: 'Came from', width: '18%', class: 'roomy', cell: ({ source }) => `${source.topic}-${source.partition}` },
      { name: 'Deliveries', width: '5.5rem', class: 'number wide', cell: (row) => count(row.source.delivery_count) },
      { name: 'Key', width: '15%', class: 'mono roomy', cell: ({ message }) => message && preview(message.key, listing.find, 'key') },
      {
        name: 'Value', class: 'mono',
        cell: ({ message, problem: why, is_redriven: isSent }) => [isSent && [badge('redriven', 'good'), ' '],
          message ? preview(message.value, listing.find, 'value') : h('span.hint', { title: why }, 'The record cannot be read')],
      },
    ],
  });
  const tools = h('div', { hidden: true }, about, progress,
    h('form.toolbar', { onsubmit: (event) => { event.preventDefault(); begin(); } },
      text, part, hours, h('button', null, 'Search'), h('label.check', null, withSent, 'Include redriven')),
    alert, told, h('div.split', null, h('div', null, list.element, more), detail));
  const none = h('div');
  const watch = follow(queue, progress, signal, () => begin());

  function begin() {
    if (!topic) return;
    listing?.leave.abort();
    keep({ q: text.value, in: text.value && part.value !== 'any' ? part.value : '', hours: hours.value, sent: withSent.checked ? 1 : '' });
    const wanted = {
      ...(text.value && { query: text.value, in: part.value }),
      ...(hours.value && { from_ms: Date.now() - hours.value * 3_600_000 }),
    };
    listing = {
      topic, inTopic, wanted, isSearch: Object.keys(wanted).length > 0, withSent: withSent.checked, find: finder(wanted),
      leave: new AbortController(), next: undefined, left: null, unsearched: 0, unreadable: [],
    };
    rows = [];
    load(listing);
    if (chosen) get(['queues', queue, 'letters', chosen], {}, signal).then((one) => one.letter === chosen && choose(one), refuse);
  }

  /** A page may be empty where much is left out, so this goes on until it has one full. */
  async function load(it) {
    const ended = AbortSignal.any([signal, it.leave.signal]);
    const enough = rows.length + PAGE;
    Object.assign(it, { isLoading: true, isUnwanted: false });
    draw(alert);
    try {
      do {
        tell();
        const page = await get(['queues', queue, 'letters'],
          { ...it.wanted, redriven: it.withSent || null, page: it.next, limit: enough - rows.length }, ended);
        if (ended.aborted) return;
        rows = rows.concat(page.letters);
        Object.assign(it, { next: page.next, left: page.left_offsets, unsearched: it.unsearched + page.unsearched, unreadable: page.unreadable });
      } while (it.next !== null && rows.length < enough && !it.isUnwanted && size(rows.slice(enough - PAGE)) < 2e6);
    } catch (error) {
      if (ended.aborted) return;
      draw(alert, problem(error, () => load(it)));
    }
    it.isLoading = false;
    tell();
  }

  function tell() {
    const { next, left, isLoading, isSearch, unsearched, unreadable, wanted } = listing;
    list.set(rows);
    draw(told, h('span', { role: 'status' },
      (rows.length > 0 || next === null) && `${plural(rows.length, 'dead letter')}${isSearch ? ' found' : ''}${next === null ? '. ' : ' so far. '}`,
      next && `${count(left)} more to look at. `,
      unsearched > 0 && `${count(unsearched)} could not be searched: their originals cannot be read. `,
      unreadable.length > 0 && h('b.bad', null, `Partitions without a leader are missing: ${unreadable.join(', ')}.`)),
    h('div.actions', null,
      h('button', { type: 'button', onclick: () => begin() }, 'Refresh'),
      canChange() && rows.length > 0 && h('button.primary', { type: 'button', onclick: () => sendMany(queue, isSearch && wanted, watch) },
        isSearch ? 'Redrive all that match…' : 'Redrive all…')));
    draw(more, isLoading
      ? [h('span.hint', null, 'Reading… '), next && h('button', { type: 'button', onclick: () => { listing.isUnwanted = true; } }, 'Stop')]
      : next && h('button', { type: 'button', onclick: () => load(listing) }, 'More'));
  }

  const refuse = (error) => signal.aborted || draw(alert, problem(error));
  const send = async (letter, edits) => {
    // Among others only the beginning of a long one was told.
    const whole = edits && letter.message && isCut(letter.message) ? await get(['queues', queue, 'letters', letter.letter]) : letter;
    await sendOne(queue, whole, edits, watch);
  };

  function choose(letter) {
    chosen = letter?.letter ?? null;
    keep({ at: chosen });
    detail.hidden = !letter;
    if (letter) {
      detail.replaceChildren(details(topic, letter, {
        find: listing.find, close: () => choose(null), send: canChange() && ((edits) => send(letter, edits).catch(refuse)),
      }));
      detail.scrollTop = 0;
    }
    list.redraw();
  }
  addEventListener('keydown', ({ key }) => key === 'Escape' && !document.querySelector('dialog[open]') && chosen && choose(null), { signal });

  return {
    element: h('section', null, none, tools),
    set({ dead_letters: dead }) {
      topic = dead?.exists ? dead.topic : null;
      inTopic = dead?.letters;
      tools.hidden = !topic;
      draw(none, !topic && missing(queue, dead));
      draw(about, topic && ['In ', h('a', { href: link(['topics', topic]) }, topic), ', by partition, the oldest first. ',
        dead.copies_record ? 'A dead letter has a copy of its record.' : 'A dead letter has only headers: its record is read from the source.']);
      // The list stands still while somebody works with it, but the first letters of an empty one appear.
      const isEmpty = listing && !rows.length && !listing.isLoading && !listing.isSearch;
      if (topic && (topic !== listing?.topic || (isEmpty && dead.letters !== listing.inTopic))) begin();
    },
  };
}

const size = (rows) => rows.reduce((sum, { message }) => sum + Math.min(message?.size_bytes ?? 0, 1 << 17), 0);

function details(topic, letter, { find, close, send }) {
  const { source, message } = letter;
  const original = link(['topics', source.topic], { at: `${source.partition}:${source.offset}` });
  const tooLong = message && isTooLong(message);
  return h('div', null,
    h('div.head', null, h('h2', null, `Dead letter ${letter.letter} `, letter.is_redriven && badge('redriven', 'good')),
      h('button.quiet', { type: 'button', 'aria-label': 'Close', title: 'Close (Esc)', onclick: close }, '✕')),
    h('p.facts', null, 'From ', h('a', { href: original }, `${source.topic}-${source.partition}, offset ${count(source.offset)}`),
      `. Given up at ${time(letter.died_at_ms)}`,
      source.delivery_count != null && ` after ${plural(source.delivery_count, 'delivery', 'deliveries')}`,
      source.reason ? `: ${source.reason.replace(/\.$/, '')}.` : '.',
      letter.redrives > 0 && ` Its record was redriven ${plural(letter.redrives, 'time')} before.`),
    message
      ? contents(letter.is_copy ? topic : source.topic, message, find)
      : h('div.notice.warn', null, h('span', null, `The record cannot be shown: ${letter.problem}.`)),
    send && h('div.actions', null,
      message && h('button.primary', { type: 'button', onclick: () => send(false) }, letter.is_redriven ? 'Redrive again…' : 'Redrive…'),
      h('button', { type: 'button', disabled: tooLong, title: tooLong ? 'It is too long for a form' : '', onclick: () => send(true) },
        message ? 'Edit and redrive…' : 'Write a record in its place…')));
}

function nothing({ isSearch, withSent }) {
  if (isSearch) return empty('No dead letter matches');
  return empty('No dead letters', h('p', null, 'Records that are rejected, or delivered too often, appear here.',
    !withSent && ' Those that were redriven are left out.'));
}

function missing(queue, dead) {
  const create = (name) => command(`ottla topics --create ${option('--topic', name)} --config errors.deadletterqueue.group.enable=true`);
  if (dead) return empty(`The topic “${dead.topic}” does not exist`, h('p', null, 'The dead letters of this queue are meant for it. Create it:'), create(dead.topic));
  const name = `dlq.${queue.replace(/[^\w.-]+/g, '-').slice(0, 200)}`;
  return empty('This queue keeps no dead letters',
    h('p', null, 'Records that are rejected, or delivered too often, are passed over. To keep a dead letter of each, create a topic:'), create(name),
    h('p', null, 'Then name it in the group’s configuration:'),
    command(`ottla configs --alter ${option('--group', queue)} --add-config errors.deadletterqueue.topic.name=${name}`));
}
