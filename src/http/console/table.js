// A table of any length: only the rows that are seen are in the page. It scrolls with the page, sorts by
// its headings, and the arrow keys walk through its rows.

import { draw, h, soon } from './dom.js';
import { count } from './format.js';

// So many rows are drawn ahead, and so many are left when more are: most of a scroll needs nothing new.
const AHEAD = 24;
const LEFT = 6;
// Above and below the rows lie the bar with the headings, and the status line.
const TOP = 80;
const BOTTOM = 40;

/**
 * Columns are `{name, cell(row), by(row), class, width, live}`: `by` makes them sortable, `live` lights up
 * what changes, the classes `wide` and `roomy` leave them out where there is little room. With `href(row)`
 * the first cell is a link, with `open(row)` a button, and the rows can be walked; `walked(row)` is told
 * where.
 */
export function table({ label, columns, key, href, open, walked, chosen, mark, empty, sort, signal }) {
  const head = h('thead');
  const body = h('tbody');
  const none = h('div');
  const element = h('div.list', null, h('table', { 'aria-label': label }, head, body), none);
  const canOpen = Boolean(href || open);
  let rows = [];
  let sorted = [];
  let order = sort ?? null;
  let active = 0;
  let height = 30;
  let drawn = new Map();
  let first = 0;
  let end = 0;

  const arrange = () => {
    const by = columns.find((column) => column.name === order?.name)?.by;
    sorted = by ? [...rows].sort((a, b) => compare(by(a), by(b)) * (order.down ? -1 : 1)) : rows;
    active = Math.min(active, Math.max(0, sorted.length - 1));
  };

  const headings = () => h('tr', null, columns.map((column) => {
    const isSorted = order?.name === column.name;
    const turn = () => {
      order = { name: column.name, down: isSorted ? !order.down : column.class?.includes('number') };
      arrange();
      show();
    };
    return h('th', {
      scope: 'col', class: column.class, style: { width: column.width ?? '' },
      'aria-sort': isSorted ? (order.down ? 'descending' : 'ascending') : null,
    }, column.by ? h('button', { type: 'button', onclick: turn }, column.name) : column.name);
  }));

  const line = (row, index) => {
    const isChosen = chosen?.(row);
    const cells = columns.map((column, at) => {
      const content = column.cell(row);
      const isWay = at === 0 && canOpen;
      const inner = isWay ? h(href ? 'a' : 'button.link', {
        href: href?.(row), onclick: open && (() => open(row)), 'data-row': true,
        tabindex: -1, onfocus: () => { active = index; },
      }, content) : content;
      return h('td', { class: column.class, 'data-live': column.live }, inner);
    });
    return h('tr', {
      key: String(key(row)), class: mark?.(row),
      'aria-rowindex': index + 2, 'aria-selected': isChosen ? 'true' : null,
      onclick: canOpen && ((event) => {
        const isOther = event.target.closest('a, button') || String(getSelection());
        if (!isOther) event.currentTarget.querySelector('[data-row]').click();
      }),
    }, cells);
  };

  function show() {
    if (signal?.aborted) return;
    drawn = new Map();
    end = 0;
    draw(head, headings());
    draw(none, sorted.length === 0 && empty?.());
    element.firstChild.hidden = sorted.length === 0;
    element.firstChild.setAttribute('aria-rowcount', sorted.length + 1);
    scrolled();
  }

  /** Draws the rows that came into sight; those that stay are left alone. */
  function scrolled() {
    if (signal?.aborted) return;
    const top = body.getBoundingClientRect().top;
    const within = (row) => Math.max(0, Math.min(Math.round(row), sorted.length));
    const from = -top / height;
    const to = from + innerHeight / height;
    if (end && first <= within(from - LEFT) && end >= within(to + LEFT)) return;
    first = within(Math.min(from, sorted.length) - AHEAD);
    end = Math.max(within(to + AHEAD), within(first + AHEAD));
    draw(body,
      gap('above', first * height),
      sorted.slice(first, end).map((row, at) => drawn.get(String(key(row))) ?? line(row, first + at)),
      gap('below', (sorted.length - end) * height));
    drawn = new Map(Array.from(body.rows, (line) => [line.key, line]));
    // There is always one row that the tab key comes to.
    const entry = active >= first && active < end ? active : first;
    for (const way of body.querySelectorAll('[data-row][tabindex="0"]')) way.tabIndex = -1;
    const way = canOpen && body.querySelector(`[aria-rowindex="${entry + 2}"] [data-row]`);
    if (way) way.tabIndex = 0;
    const seen = body.children[1]?.offsetHeight;
    if (seen && seen !== height) {
      height = seen;
      if (sorted.length > end - first) again();
    }
  }

  const gap = (name, size) => size > 0 && h('tr.gap', { key: `\0${name}`, 'aria-hidden': 'true' },
    h('td', { style: { height: `${size}px` } }));

  const walk = (index) => {
    if (!sorted.length) return;
    active = Math.max(0, Math.min(index, sorted.length - 1));
    const y = body.getBoundingClientRect().top + active * height;
    if (y < TOP) scrollBy(0, y - TOP);
    else if (y + height > innerHeight - BOTTOM) scrollBy(0, y + height - innerHeight + BOTTOM);
    show();
    body.querySelector(`[aria-rowindex="${active + 2}"] [data-row]`)?.focus({ preventScroll: true });
    walked?.(sorted[active]);
  };

  if (canOpen) {
    element.addEventListener('keydown', (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest('input, select, thead')) return;
      const page = Math.floor(innerHeight / height) - 4;
      const steps = {
        ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity,
      };
      const step = steps[event.key];
      if (!step) return;
      event.preventDefault();
      walk(active + step);
    });
  }
  const again = soon(scrolled);
  document.addEventListener('scroll', again, { capture: true, passive: true, signal });
  addEventListener('resize', again, { signal });

  return {
    element,
    /** Shows other rows, sorted as before. */
    set(next) {
      rows = next;
      arrange();
      show();
    },
    redraw: soon(show),
    /** Goes into the rows, as the arrow keys do. */
    enter: () => walk(active),
  };
}

const letters = new Intl.Collator('en', { numeric: true });

/** A column of numbers: sortable, at the right, written by `format`. */
export function figure(name, width, value, { format = count, live, cell = (row) => format(value(row)), ...more } = {}) {
  return { name, width, live, by: value, cell, class: `number ${more.class ?? ''}` };
}

function compare(a, b) {
  if (a == null || b == null) return (a == null) - (b == null);
  return typeof a === 'string' ? letters.compare(a, b) : a - b;
}
