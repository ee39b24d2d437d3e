// Numbers and times as people read them; the exact value belongs into a title.

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];

export const count = (value) => (value == null ? '–' : whole.format(value));
export const brief = (value) => (value == null ? '–' : short.format(value));
export const plural = (value, one, many = `${one}s`) => `${whole.format(value)} ${value === 1 ? one : many}`;

export function bytes(value) {
  if (value == null) return '–';
  let unit = 0;
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1000;
    unit += 1;
  }
  return `${unit === 0 || value >= 99.95 ? Math.round(value) : value.toFixed(1)} ${UNITS[unit]}`;
}

/** The size of these partitions together. */
export function sizeOf(partitions) {
  const known = partitions.filter((one) => one.size_bytes != null);
  return known.length ? bytes(known.reduce((sum, one) => sum + one.size_bytes, 0)) : 'size not known';
}

const SPANS = [['days', 86_400_000], ['h', 3_600_000], ['min', 60_000], ['s', 1000]];

const two = (value) => String(value).padStart(2, '0');

export function date(ms) {
  const at = new Date(ms);
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
}

export function clock(ms, withMs = true) {
  const at = new Date(ms);
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(':');
  return withMs ? `${time}.${String(at.getMilliseconds()).padStart(3, '0')}` : time;
}

/** The time of day, with the date where it was not today. */
export function time(ms) {
  if (ms == null || ms < 0) return '–';
  return date(ms) === date(Date.now()) ? clock(ms) : `${date(ms)} ${clock(ms)}`;
}

/** What a setting in milliseconds or bytes comes to, where that is not plain to see; else null. */
export function meaning(name, value) {
  const number = Number(value);
  // The greatest numbers stand for "never" and "no limit".
  if (!(number >= 10_000 && number < 1e15)) return null;
  if (name.endsWith('.bytes')) return bytes(number);
  if (!name.endsWith('.ms')) return null;
  const [unit, length] = SPANS.find(([, ms]) => number >= ms * 1.5);
  return `${Number((number / length).toFixed(1))} ${unit}`;
}

/** A length of time, as roughly as people say it. */
export function lasting(seconds) {
  if (seconds < 90) return `${Math.max(1, Math.round(seconds))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  return seconds < 129_600 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** When something is due, seen from `now`. */
export const due = (ms, now = Date.now()) => (ms > now ? `in ${lasting((ms - now) / 1000)}` : 'now');

export function ago(ms) {
  if (ms == null) return '–';
  const seconds = Math.max(0, Math.round((Date.now() - ms) / 1000));
  if (seconds < 2) return 'now';
  return `${lasting(seconds)} ago`;
}

/** `0-3, 7` */
export function ranges(numbers) {
  const runs = [];
  for (const number of numbers.sort((a, b) => a - b)) {
    if (runs.at(-1)?.[1] === number - 1) runs.at(-1)[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([from, to]) => (from === to ? from : `${from}-${to}`)).join(', ');
}
