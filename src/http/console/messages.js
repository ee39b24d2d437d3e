// A topic's messages: pages in both directions, the live end, and what a search finds, in one list with
// one message open beside it.

import { get } from './api.js';
import { draw, h, soon } from './dom.js';
import { saveAs } from './export.js';
import { bytes, count, plural, time } from './format.js';
import { finder } from './found.js';
import { importInto } from './import.js';
import { canChange } from './live.js';
import { command, empty, option, problem } from './notices.js';
import { produce } from './produce.js';
import { reading } from './reading.js';
import { isCut, outcome, preview, previewFound, record } from './record.js';
import { keep, link } from './router.js';
import { controls } from './seeking.js';
import { table } from './table.js';

// Of a busy topic only the newest can be looked at anyway.
const MOST_LIVE = 1000;
const SETTLE_MS = 3000;

const inTime = (one, other) =>
  one.timestamp_ms - other.timestamp_ms || one.partition - other.partition || one.offset - other.offset;
const id = (message) => `${message.partition}:${message.offset}`;

export function messages(topic, query, signal) {
  let rows = [];
  let chosen = query.at ?? null;
  let opened = null;
  // What the list shows. The controls may hold a search that was typed, but not begun.
  let listed = null;
  // What came while the reader was further down: the list does not move under their eyes.
  let held = [];
  let source = null;
  let find = null;
  let logs = [];

  const alert = h('div');
  const told = h('div', { role: 'status' });
  const fresh = h('div.fresh');
  const more = h('div.more');
  const detail = h('aside.detail', { 'aria-label': 'Message', hidden: true });
  const list = table({
    label: 'Messages', signal, key: id, open: choose, walked: choose, chosen: (row) => id(row) === chosen,
    empty: () => source?.isDone && !source.hasFailed && nothing(),
    columns: [
      { name: 'Offset', width: '6.7rem', class: 'number', cell: (row) => count(row.offset) },
      { name: 'Part.', width: '3.4rem', class: 'number', cell: (row) => row.partition },
      { name: 'Time', width: '12.5rem', class: 'wide mono', cell: (row) => time(row.timestamp_ms) },
      { name: 'Key', width: '20%', class: 'mono', cell: (row) => cell(row, 'key') },
      { name: 'Value', class: 'mono', cell: (row) => [outcome(row), cell(row, 'value')] },
      { name: 'Size', width: '5.5rem', class: 'number wide', cell: (row) => bytes(row.size_bytes) },
    ],
  });

  const cell = ({ excerpt, ...message }, part) =>
    (excerpt?.of === part ? previewFound(excerpt, find) : preview(message[part], find, part));

  function choose(message) {
    opened = message;
    chosen = message && id(message);
    keep({ at: chosen });
    detail.hidden = !message;
    if (message) {
      detail.replaceChildren(record(topic, message, {
        find, close: () => choose(null), again: canChange() && (() => again(message)),
      }));
      detail.scrollTop = 0;
    }
    list.redraw();
  }
  const again = async (message) => {
    // Among others only the beginning of a long one was told.
    const pattern = isCut(message) ? await alone(id(message)) : message;
    if (pattern) produce(topic, partitions.count, pattern, arrived);
  };
  const alone = async (place) => {
    const [partition, offset] = place.split(':');
    const { messages: [found] } = await get(['topics', topic, 'messages'], { partition, offset, limit: 1 }, signal);
    return found && id(found) === place ? found : null;
  };
  /** A link may lead to what is not there, or not any more. */
  const missing = (partition, offset) => {
    const log = logs.find((one) => String(one.partition) === String(partition));
    if (!log) return notice(`${topic} has no partition ${partition}.`, logs.length > 1 ? `It has partitions 0 to ${logs.length - 1}.` : 'It has only partition 0.');
    const { start_offset: start, end_offset: end } = log;
    const held = end > start ? `It holds offsets ${count(start)} to ${count(end - 1)}.` : 'It is empty.';
    return notice(`Partition ${partition} has no message at offset ${count(offset)}.`,
      end != null && held, offset < start && ' Older messages were deleted.');
  };
  const notice = (title, ...more) => h('div.notice.warn', { role: 'alert' }, h('strong', null, title, ' '),
    h('span', null, more), ' ', h('a', { href: link(['topics', topic]) }, 'Show the newest messages'));
  /** What is told where somebody begins at an offset that is not there. */
  const beyond = ({ from, partition, point }) => {
    const log = logs.find((one) => String(one.partition) === partition);
    const isThere = log?.end_offset == null || (point >= log.start_offset && point < log.end_offset);
    return from === 'offset' && !isThere && missing(partition, Number(point));
  };

  const nothing = () => {
    if (source.isSearch) {
      return empty(source.unreadable ? 'Nothing was found in the other partitions' : 'Nothing was found',
        h('p', null, 'Try a shorter text, or search anywhere instead of in one field.'));
    }
    if (source.unreadable) {
      return empty('These messages cannot be read now',
        h('p', null, 'Their partitions have no leader. Start the brokers that hold the replicas.'));
    }
    return empty(source.isLive ? 'Waiting for messages' : 'There are no messages here',
      h('p', null, 'Write some from a terminal, one per line:'),
      command(`ottla console-producer ${option('--topic', topic)}`));
  };

  const release = () => {
    rows = held.concat(rows).slice(0, MOST_LIVE);
    held = [];
    show();
  };
  const show = soon(() => {
    if (signal.aborted) return;
    if (held.length && list.element.getBoundingClientRect().top > 0) return release();
    draw(fresh, held.length > 0 && h('button.primary', {
      type: 'button', onclick: () => { scrollTo(0, 0); release(); },
    }, `${plural(held.length, 'new message')} ↑`));
    draw(told, (rows.length > 0 || !source.hasFailed) && source.told(rows.length));
    draw(more, source.more && h('button', { type: 'button', onclick: source.more }, 'Show more'));
    list.set(rows);
  });

  const begin = (wanted) => {
    source?.stop();
    listed = wanted;
    rows = [];
    held = [];
    draw(alert, beyond(wanted));
    find = finder(wanted.search);
    source = reading(topic, wanted, {
      signal, changed: show,
      add: (found) => {
        rows = rows.concat(found);
        // Each broker finds its own.
        if (source.isSearch) rows.sort(wanted.from === 'end' ? (one, other) => inTime(other, one) : inTime);
        show();
      },
      live: (message) => {
        held.unshift(message);
        held.length = Math.min(held.length, MOST_LIVE);
        show();
      },
      failed: (error) => draw(alert, problem(error, () => begin(wanted))),
    });
    show();
  };
  const arrived = () => source.isSearch || source.isLive || begin(listed);
  const partitions = controls(query, begin);

  // Live messages come before their transactions end.
  const settle = async () => {
    const open = rows.concat(held, opened ?? []).filter((row) => row.transaction === 'uncommitted');
    for (const [partition, some] of Map.groupBy(open, (row) => row.partition)) {
      const offset = Math.min(...some.map((row) => row.offset));
      const page = await get(['topics', topic, 'messages'], { partition, offset, limit: 500 }, signal);
      const now = new Map(page.messages.map((message) => [id(message), message.transaction]));
      const settled = (row) => (row.transaction && now.has(id(row)) ? { ...row, transaction: now.get(id(row)) } : row);
      [rows, held] = [rows.map(settled), held.map(settled)];
      if (opened && settled(opened).transaction !== opened.transaction) choose(settled(opened));
      show();
    }
  };
  const settleSoon = () => signal.aborted || setTimeout(() => settle().then(settleSoon, settleSoon), SETTLE_MS);
  settleSoon();

  // The end of the list asks for the next page when it comes into sight.
  const ahead = { rootMargin: '600px' };
  const end = new IntersectionObserver(([entry]) => entry.isIntersecting && source?.more?.(), ahead);
  end.observe(more);
  signal.addEventListener('abort', () => end.disconnect());
  document.addEventListener('scroll', () => held.length && show(), { passive: true, signal });
  addEventListener('keydown', (event) => {
    if (event.key !== 'Escape' || document.querySelector('dialog[open]')) return;
    if (source?.isSearch && !source.isDone) source.stop();
    else choose(null);
  }, { signal });

  const linked = chosen;
  return {
    element: h('section', null,
      h('div.toolbar', null, partitions.element), alert,
      h('div.told', null, told, h('div.actions', null,
        h('button', {
          type: 'button', onclick: () => saveAs(topic, listed ?? partitions.wanted(), rows.length),
        }, 'Export…'),
        canChange() && h('button', { type: 'button', onclick: () => importInto(topic, arrived) }, 'Import…'),
        canChange() && h('button.primary', {
          type: 'button', 'data-new': true, onclick: () => produce(topic, partitions.count, null, arrived),
        }, 'Write a message'))), fresh, h('div.split', null, h('div', null, list.element, more), detail)),
    set(all) {
      logs = all;
      const unknown = partitions.set(all);
      if (source) return;
      begin(partitions.wanted());
      if (unknown) draw(alert, missing(unknown));
      if (!linked) return;
      const [partition, offset] = linked.split(':');
      const none = () => {
        choose(null);
        draw(alert, missing(partition, Number(offset)));
      };
      if (!all.some((one) => String(one.partition) === partition)) none();
      else alone(linked).then((it) => (it ? choose(it) : none()), (error) => signal.aborted || draw(alert, problem(error)));
    },
  };
}
