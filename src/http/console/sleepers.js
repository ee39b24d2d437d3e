// The records of a queue that wait for a time: in sum, and as a list with one of them open beside it.

import { get } from './api.js';
import { select } from './dialog.js';
import { draw, h } from './dom.js';
import { count, due, plural, time } from './format.js';
import { canChange } from './live.js';
import { badge, empty, problem } from './notices.js';
import { contents } from './record.js';
import { keep, link } from './router.js';
import { table } from './table.js';
import { changeMany, changeOne } from './waking.js';

const PAGE = 100;
const EVERY_MS = 4000;
const MOST_NAMED = 8;
const SPANS = ['due now', 'within a minute', 'within an hour', 'within a day', 'within a week', 'later'];

const place = ({ topic, partition }) => `${topic}-${partition}`;
const id = ({ topic, partition, offset }) => `${topic}:${partition}:${offset}`;
const cause = ({ delivery_count: failed }) => (failed ? `back-off after ${plural(failed, 'delivery', 'deliveries')}` : 'delay');

export function sleepers(queue, query, signal) {
  let topics = [];
  /** The partitions whose notices stand above the tabs. */
  let noticed = new Set();
  let chosen = query.at ?? null;
  /** The last answer, and the rows of all pages so far. */
  let last = null;
  let rows = [];
  let next = null;
  let asking = null;
  let askedAt = -Infinity;
  /** The leaders' time, which the browser's may differ from. */
  let aheadMs = 0;
  const now = () => Date.now() + aheadMs;

  const spans = h('div.health');
  const remarked = h('div');
  const alert = h('div');
  const told = h('div.told');
  const more = h('div.more');
  const detail = h('aside.detail', { 'aria-label': 'Record', hidden: true });
  const open = (row) => choose(id(row));
  const list = table({
    label: 'Delayed records', signal, key: id, open, walked: open, chosen: (row) => id(row) === chosen,
    empty: () => last && !last.remarks.some((one) => one.error) && nothing(),
    columns: [
      { name: 'Due', width: '7rem', cell: (row) => due(row.due_ms, now()) },
      { name: 'At', width: '13.5rem', class: 'wide mono', cell: (row) => time(row.due_ms) },
      { name: 'Partition', cell: place },
      { name: 'Offset', width: '7.5rem', class: 'number', cell: (row) => count(row.offset) },
      { name: 'Why', width: '44%', class: 'roomy', cell: (row) => [cause(row), row.holds_key && [' ', badge('holds its key', 'warn')]] },
    ],
  });
  const number = (label, max) => h('input.narrow', { type: 'number', min: 0, max, required: true, placeholder: label, 'aria-label': label });
  const [topic, partition, offset] = [select([], null, { 'aria-label': 'Topic', required: true }), number('Partition', 2 ** 31 - 1), number('Offset')];
  const lookUp = (event) => {
    event.preventDefault();
    choose(id({ topic: topic.value, partition: partition.valueAsNumber, offset: offset.valueAsNumber }));
  };

  /** Asks for `params`, and gives the answer to `take`. An earlier question is given up. */
  async function ask(params, take) {
    asking?.abort();
    const mine = new AbortController();
    asking = mine;
    try {
      last = await get(['queues', queue, 'sleepers'], params, AbortSignal.any([signal, mine.signal]));
      aheadMs = last.now_ms - Date.now();
      take();
      draw(alert);
      tell();
    } catch (error) {
      if (signal.aborted || mine.signal.aborted) return;
      draw(alert, problem(error, begin));
    }
    asking = null;
    askedAt = performance.now();
  }
  const begin = () => ask({ limit: PAGE }, () => { ({ sleepers: rows, next } = last); });
  const further = () => ask({ limit: PAGE, page: next }, () => { [rows, next] = [rows.concat(last.sleepers), last.next]; });
  const total = () => last.spans.reduce((sum, span) => sum + span.records, 0);
  const changed = () => {
    begin();
    if (chosen) choose(chosen);
  };

  function tell() {
    list.set(rows);
    draw(spans, total() > 0 && last.spans.map(({ records }, at) =>
      h('div.number', { title: at ? null : 'Their time has come. They wait for a member' }, h('b', null, count(records)), h('span', null, SPANS[at]))));
    draw(remarked, remarks(last.remarks, noticed));
    const button = (action, text) => h('button', { type: 'button', onclick: () => changeMany(queue, action, topics, changed) }, text);
    draw(told, h('span', { role: 'status' }, total() > 0 && `${plural(total(), 'record')}. The last is due ${due(last.last_due_ms, now())}.`),
      h('div.actions', null, h('button', { type: 'button', onclick: changed }, 'Refresh'),
        canChange() && total() > 0 && [button('wake', 'Wake…'), button('cancel', 'Cancel…')]));
    draw(more, next && h('button', { type: 'button', onclick: further }, 'More'));
  }

  let looking = new AbortController();
  async function choose(wanted) {
    looking.abort();
    looking = new AbortController();
    const ended = AbortSignal.any([signal, looking.signal]);
    chosen = wanted;
    keep({ at: chosen });
    detail.hidden = !chosen;
    list.redraw();
    if (!chosen) return;
    const [name, index = '', at = ''] = chosen.split(':');
    const record = { topic: name, partition: Number(index), offset: Number(at) };
    const [sleep, content] = [h('div', null, h('p.hint', null, 'Asking its leader…')), h('div')];
    detail.replaceChildren(h('div.head', null, h('h2', null, `${place(record)}, offset ${count(record.offset)}`),
      h('button.quiet', { type: 'button', 'aria-label': 'Close', title: 'Close (Esc)', onclick: () => choose(null) }, '✕')), sleep, content);
    try {
      const answer = await get(['queues', queue, 'sleepers', name, index, at], {}, ended);
      draw(sleep, state(answer, (action) => changeOne(queue, action, answer.sleeper, changed)));
      // Its content requires the permission to read the topic, so it is asked for there.
      const page = await get(['topics', name, 'messages'], { partition: index, offset: at, limit: 1 }, ended);
      const message = page.messages.find((one) => one.offset === record.offset);
      content.append(h('div', null, message
        ? [contents(name, message), h('p', null, h('a', { href: link(['topics', name], { at: `${index}:${at}` }) }, 'See it in its topic'))]
        : answer.sleeper && !page.unreadable.length && h('div.notice.warn', null,
          h('span', null, 'Its topic no longer has this record. It will be counted as lost when it is due.'))));
    } catch (error) {
      if (!ended.aborted) draw(sleep.querySelector('.facts') ? content : sleep, problem(error));
    }
  }
  addEventListener('keydown', ({ key }) => key === 'Escape' && !document.querySelector('dialog[open]') && chosen && choose(null), { signal });
  if (chosen) choose(chosen);

  return {
    element: h('section', null, spans, remarked,
      h('form.toolbar', { onsubmit: lookUp }, topic, partition, offset, h('button', null, 'Look up')),
      alert, told, h('div.split', null, h('div', null, list.element, more), detail)),
    set({ counts, partitions }) {
      topics = [...new Set(partitions.map((one) => one.topic))];
      noticed = new Set(partitions.filter((one) => one.notices.length).map(place));
      if (last) draw(remarked, remarks(last.remarks, noticed));
      draw(topic, topics.map((name) => h('option', { key: name, value: name }, name)));
      // Leaders load a partition for this question. So it is asked once, and again only where something sleeps.
      const isWanted = askedAt < 0 || counts.sleeping > 0 || (last && total() > 0);
      if (!isWanted || asking || performance.now() - askedAt < EVERY_MS) return;
      // Several pages stand still while somebody works with them.
      if (rows.length > PAGE) ask({ limit: 0 }, () => {});
      else begin();
    },
  };
}

function state({ sleeper, reason, now_ms: now }, change) {
  if (!sleeper) return h('p.facts', null, reason);
  const isDue = sleeper.due_ms <= now;
  return [
    h('p.facts', null, isDue
      ? `Its ${cause(sleeper)} ended at ${time(sleeper.due_ms)}. It waits for its turn.`
      : `It waits for its ${cause(sleeper)}, and is due ${due(sleeper.due_ms, now)}, at ${time(sleeper.due_ms)}.`,
    sleeper.holds_key && ' The later records of its key wait for it.'),
    canChange() && h('div.actions.part', null,
      !isDue && h('button.primary', { type: 'button', onclick: () => change('wake') }, 'Wake it…'),
      h('button.danger', { type: 'button', onclick: () => change('cancel') }, 'Cancel it…')),
  ];
}

/** What is missing from the sums, and the notices of partitions without members, which only this answer has. */
function remarks(all, noticed) {
  const lines = all.flatMap((one) => [
    one.error && h('li.error', null, h('b', null, `${place(one)} is not counted. `), one.error.message),
    one.unread_offset != null && h('li', null, h('b', null, `${place(one)} is counted up to offset ${count(one.unread_offset)}. `),
      'The group has not come to the records behind that.'),
    ...(noticed.has(place(one)) ? [] : one.notices).map((notice) => h('li', null, h('b', null, `${place(one)}: `), notice)),
  ]).filter(Boolean);
  return lines.length > 0 && h('ul.attention', null, lines.slice(0, MOST_NAMED),
    lines.length > MOST_NAMED && h('li', null, `${plural(lines.length - MOST_NAMED, 'more notice')}.`));
}

function nothing() {
  return empty('No delayed records',
    h('p', null, 'A record is delayed if it has the header ', h('code', null, 'ottla.delay.ms'), ' or ', h('code', null, 'ottla.deliver.at'),
      ', or after a failed delivery if the group has ', h('code', null, 'ottla.share.backoff.ms'), '.'));
}
