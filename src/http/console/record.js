// One message in full. Keys, values and headers are shown as text, as JSON laid out, or byte by byte.

import { address, content } from './api.js';
import { draw, h } from './dom.js';
import { bytes, count, date, clock, due } from './format.js';
import { excerpt, marked } from './found.js';
import { digits, flow, hex, isJson, json, plain } from './long.js';
import { badge, copy } from './notices.js';

// Text has no such characters: what has them is a number or the like. Log lines may have colour codes.
const CONTROLS = /[\0-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f]|\x1b(?!\[|$)/;
export const isText = ({ text }) => text !== undefined && !CONTROLS.test(text);
/** So many letters of a line are more than any window shows. */
const LINE = 300;
/** A find further down is told above the text. */
const NEAR = 1500;
/** The node tells so much of a message that is asked for alone. */
const MOST_ALONE_BYTES = 1 << 20;

// As shells write it: not every font has a sign for ESC.
const visible = (text) => text.replaceAll('\x1b', '\\e');

/** JSON with its letters as people read them: many writers escape all that are not ASCII. */
const unescaped = (text) => text.replace(/\\u([\da-f]{4})|\\(.)/gi, (escape, code, sign) => {
  const letter = code ? String.fromCharCode(parseInt(code, 16)) : sign;
  return (code ? /["\\\p{Cc}\p{Bidi_C}]/u.test(letter) : sign !== '/') ? escape : letter;
});

/** A part of a text, which may be JSON or a coloured log line. */
const legible = (text) => visible(unescaped(text));

/** Only JSON has escapes: in other text, such as a path of Windows, a backslash stands for itself. */
const asRead = (text) => (/^\s*["[{]/.test(text) ? legible(text) : visible(text));

/** What a schema makes of a key or a value, or the beginning of that. */
export const readable = ({ decoded, decoded_beginning: beginning }) => decoded?.readable ?? (decoded ?? beginning)?.json;

const WITHHELD = {
  aborted: ['bad', 'Its transaction was aborted. Consumers with read_committed never get this message.'],
  uncommitted: ['warn', 'Its transaction was open when this was read. Consumers with read_committed get it only after a commit.'],
  unknown: ['warn', 'Its leader does not tell whether a transaction has aborted this message. Ottla 0.3.0 never does.'],
};
/** The mark of a message whose transaction is not committed. */
export const outcome = ({ transaction }) => transaction && [badge(transaction === 'unknown' ? 'transaction unknown' : transaction, WITHHELD[transaction][0]), ' '];

/** A line of it for a list; what was searched is in it, if it is found there. */
export function preview(data, find, where) {
  if (!data) return h('span.hint', null, 'null');
  if (readable(data)) return excerpt(unescaped(readable(data)), LINE, find, where);
  if (data.text === '') return h('span.hint', null, 'empty');
  if (isText(data)) return excerpt(asRead(data.text), LINE, find, where);
  const raw = octets(data);
  const value = number(raw);
  const size = data.truncated_from_bytes ?? raw.length;
  return [value, h('span.hint', null, `${value === null ? '' : ' '}(${bytes(size)}, binary)`)];
}

/** A line for a list, from the text that the node sends around a find that is far into a message. */
export const previewFound = ({ of, text }, find) => excerpt(`…${legible(text)}`, LINE, find, of);

/** What programs write as an int or a long, as Kafka Streams writes counts; null if it is too long. */
function number(raw) {
  const view = new DataView(raw.buffer, raw.byteOffset, raw.length);
  if (raw.length === 4) return String(view.getInt32(0));
  return raw.length === 8 ? String(view.getBigInt64(0)) : null;
}

/** The value of a header: all of it, if it is text. */
function whole(data, find) {
  if (!data || (isText(data) && data.text === '')) return preview(data);
  const rest = data.truncated_from_bytes
    && h('span.hint', null, ` (the beginning of ${bytes(data.truncated_from_bytes)})`);
  if (isText(data)) return [marked(asRead(data.text), find, 'header'), rest];
  const raw = octets(data);
  const value = number(raw);
  return h('span', { title: digits(raw.subarray(0, 64)) }, value ?? digits(raw.subarray(0, 64)),
    h('span.hint', null, ` (${bytes(data.truncated_from_bytes ?? raw.length)}, binary)`));
}

const parts = (message) => [message.key, message.value, ...message.headers.map(([, value]) => value)];

/** Whether there is more of it than was told. */
export const isCut = (message) => parts(message).some((data) => data?.truncated_from_bytes);

/** Whether it is too long to be told in full, so that it cannot be sent again from here. */
export const isTooLong = (message) => parts(message).some((data) => data?.truncated_from_bytes > MOST_ALONE_BYTES);

/** The message with its place, and what can be done with it. `find` marks what was searched. */
export function record(topic, message, { close, again, find }) {
  const { partition, offset } = message;
  const tooLong = isTooLong(message);
  return h('div', null,
    h('div.head', null, h('h2', null, `Partition ${partition}, offset ${count(offset)} `, outcome(message)),
      h('button.quiet', { type: 'button', 'aria-label': 'Close', title: 'Close (Esc)', onclick: close }, '✕')),
    h('p.facts', null, `${date(message.timestamp_ms)} ${clock(message.timestamp_ms)}, set by the `,
      message.timestamp_type === 'log_append_time' ? 'broker' : 'producer', `, ${bytes(message.size_bytes)}`),
    message.delay && delay(message.delay),
    contents(topic, message, find),
    h('div.actions', null,
      again && h('button', {
        type: 'button', disabled: tooLong, title: tooLong ? 'It is too long for a form' : '', onclick: again,
      }, 'Send again…'),
      copy(location.href, 'Copy the link')));
}

function delay({ due_ms: at, problem }) {
  if (problem) return h('div.notice.warn', null, h('span', null, `${problem} Queues get this record at once.`));
  const moment = `${date(at)} ${clock(at)}`;
  return h('div.notice.calm', null, h('span', null,
    at > Date.now() ? `For queues it is due ${due(at)}, at ${moment}.` : `For queues it was due ${at ? `at ${moment}` : 'at once'}.`));
}

/** Its key, its value and its headers. */
export function contents(topic, message, find) {
  const { partition, offset, excerpt: found } = message;
  const of = (name) => part(name, message[name], {
    find, found: found?.of === name && found, path: ['topics', topic, 'messages', String(partition), String(offset), name],
  });
  return [
    message.transaction && h('div.notice.warn', null, h('span', null, WITHHELD[message.transaction][1])),
    of('key'), of('value'),
    message.headers.length > 0 && h('section.part', null, h('h3', null, 'Headers'),
      found?.of === 'header' && around(found, find),
      h('dl.headers', null, message.headers.map(([name, value]) =>
        [h('dt', null, marked(name, find, 'header')), h('dd', null, whole(value, find))]))),
  ];
}

/** What was found where the text is not shown yet. */
function around({ of, at_bytes: at, text }, find) {
  return h('p.found', null, h('small', null, `Found at byte ${count(at)}`), ' …', marked(legible(text), find, of), '…');
}

const NAMES = { key: 'Key', value: 'Value' };

function part(where, data, { path, find, found }) {
  const name = NAMES[where];
  if (!data) {
    const meaning = where === 'value' ? 'null: in a compacted topic this deletes the key' : 'null';
    return h('section.part', null, h('h3', null, name), h('p.hint', null, meaning));
  }
  const place = h('pre', { tabindex: 0, 'aria-label': name });
  const choices = h('span.choices', { role: 'group', 'aria-label': `${name} as` });
  const size = data.truncated_from_bytes;
  let asked = null;
  // Asked for once, and only if somebody wants it.
  const all = () => {
    asked ??= content(path).catch((error) => { asked = null; throw error; });
    return asked;
  };
  const text = async () => (size ? new TextDecoder().decode(await all()) : data.text);
  const ways = {};
  const decoded = data.decoded ?? data.decoded_beginning;
  const wholeReadable = async () => new TextDecoder().decode(await content(path, { readable: true }));
  const shown = (change, beginning, rest) => ({ content: change(beginning), rest: size && (async () => change(await rest())) });
  if (decoded) {
    ways.Decoded = () => flow(place, shown(unescaped, readable(data), wholeReadable), json(find, where));
  } else if (isText(data)) {
    if (isJson(data.text, !size)) ways.JSON = () => flow(place, shown(unescaped, data.text, text), json(find, where));
    ways.Text = () => flow(place, shown(visible, data.text, text), plain(find, where));
  } else if (!size && number(octets(data)) !== null) {
    ways.Number = () => place.replaceChildren(number(octets(data)));
  }
  ways.Hex = () => flow(place, { content: octets(data), rest: size && all }, hex());
  const names = Object.keys(ways);
  const show = (way) => {
    draw(choices, names.map((it) =>
      h('button', { type: 'button', 'aria-pressed': String(it === way), onclick: () => show(it) }, it)));
    place.className = way.toLowerCase();
    ways[way]();
  };
  // It draws as much as there is room for, so it has to be in the page.
  queueMicrotask(() => show(names[0]));
  const copied = decoded ? (size ? wholeReadable : readable(data)) : ways.Text ? (size ? text : data.text) : ways.Number && number(octets(data));
  const searched = find?.isIn(where) && (decoded || ways.Text) && asRead(readable(data) ?? data.text);
  const far = searched && searched.search(find.pattern) > NEAR;
  return h('section.part', null,
    h('h3', null, name, ' ', choices, copied && copy(copied),
      size && h('a', { href: address(path), download: '' }, 'Download')),
    decoded && h('p.hint', null, `Schema ${decoded.schema_id}: ${decoded.subject}, version ${decoded.version}`),
    found ? around(found, find) : far && h('p.found', null, excerpt(searched, LINE, find, where), '…'),
    place);
}

/** The bytes as base64, whichever way they came. */
export const base64 = (data) =>
  data.base64 ?? btoa(Array.from(octets(data), (byte) => String.fromCharCode(byte)).join(''));

/** The bytes, whichever way they came. */
function octets({ text, base64 }) {
  if (text !== undefined) return new TextEncoder().encode(text);
  return Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
}
