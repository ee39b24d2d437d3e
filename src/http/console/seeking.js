// Where to read a topic, and what to search it for. All of it stays in the page's address.

import { search, select } from './dialog.js';
import { draw, h } from './dom.js';
import { keep } from './router.js';

const FROM = [
  ['end', 'Newest first'],
  ['start', 'Oldest first'],
  ['offset', 'From an offset'],
  ['time', 'From a time'],
  ['live', 'Live'],
];
const IN = [['any', 'anywhere'], ['key', 'in keys'], ['value', 'in values'], ['header', 'in headers']];
const SINCE = [
  ['', 'of all time'],
  [3_600_000, 'of the last hour'],
  [86_400_000, 'of the last day'],
  [604_800_000, 'of the last week'],
];

/** Calls `begin(wanted)` whenever something else is wanted. */
export function controls(query, begin) {
  const seek = () => {
    offerPoint();
    restrict();
    if (!point.hidden && !point.value) point.focus();
    else changed();
  };
  const offerPoint = () => {
    point.type = from.value === 'time' ? 'datetime-local' : 'number';
    point.hidden = from.value !== 'offset' && from.value !== 'time';
    point.setAttribute('aria-label', from.value === 'time' ? 'Time' : 'Offset');
    // An offset is one of a partition.
    if (from.value === 'offset' && !partition.value) partition.value = '0';
  };
  let isSearch = Boolean(query.q || query.path);
  const changed = () => {
    leaveLive();
    restrict();
    const { search: sought, ...rest } = wanted();
    // "Back" leads from a search to the messages.
    const isStep = Boolean(sought) && !isSearch;
    isSearch = Boolean(sought);
    keep({ ...rest, q: sought?.query, in: sought?.in, path: sought?.json_path, since: sought?.since }, isStep);
    begin(wanted());
  };

  const partition = h('select', { 'aria-label': 'Partition', onchange: changed });
  const from = select(FROM, query.from ?? 'end', { 'aria-label': 'Order', onchange: seek });
  const point = h('input.point', { step: 1, hidden: true, onchange: changed });
  const text = search('Search the whole topic', { value: query.q ?? '', oninput: () => restrict() });
  const place = select(IN, query.in ?? 'any', { 'aria-label': 'Where to search', onchange: () => isSearch && changed() });
  const path = h('input.path', {
    placeholder: 'JSON path, e.g. a.b', 'aria-label': 'JSON path', value: query.path ?? '', spellcheck: 'false',
    oninput: () => restrict(),
  });
  const since = select(SINCE, query.since ?? '', { 'aria-label': 'How old', onchange: () => isSearch && changed() });

  /** A search reads what is there already. */
  const leaveLive = () => {
    if ((text.value || path.value) && from.value === 'live') from.value = 'end';
  };
  /** Disables what would not be obeyed. */
  const restrict = () => {
    const searches = Boolean(text.value || path.value);
    from.querySelector('[value=live]').disabled = searches;
    place.disabled = !text.value || Boolean(path.value);
    since.disabled = !searches || from.value === 'time';
    partition.options[0].disabled = from.value === 'offset';
  };

  const wanted = () => ({
    partition: partition.value,
    from: from.value,
    point: point.hidden ? '' : point.value,
    search: text.value || path.value
      // A path leads into values.
      ? { query: text.value, in: path.value ? 'value' : place.value, json_path: path.value, since: since.disabled ? '' : since.value }
      : null,
  });

  partition.append(h('option', { value: '' }, 'All partitions'));
  const linked = query.partition || (from.value === 'offset' && '0');
  if (linked) partition.append(h('option', { value: linked, selected: true }, `Partition ${linked}`));
  offerPoint();
  point.value = query.point ?? '';
  leaveLive();
  restrict();
  const form = h('form.search', {
    role: 'search',
    onsubmit: (event) => { event.preventDefault(); changed(); },
  }, text, place, path, since, h('button', null, 'Search'));
  // The cross in the field brings the messages back.
  text.addEventListener('search', () => text.value || path.value || changed());

  return {
    element: h('div.seeking', null, h('div.where', null, partition, from, point), form),
    wanted,
    count: 0,
    /** Offers these partitions. Returns the one that is wanted, if there is no such. */
    set(all) {
      if (this.count === all.length) return null;
      this.count = all.length;
      const chosen = partition.value;
      const isUnknown = chosen && !all.some((one) => String(one.partition) === chosen);
      draw(partition, h('option', { value: '' }, 'All partitions'),
        all.map(({ partition: number }) => h('option', { value: number }, `Partition ${number}`)));
      partition.value = isUnknown ? '' : chosen;
      restrict();
      if (isUnknown) keep({ partition: '' });
      return isUnknown && chosen;
    },
  };
}
