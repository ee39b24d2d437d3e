// Writing a message, new or after the pattern of one that is there.

import { get, post } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { count } from './format.js';
import { base64, isText, readable } from './record.js';

const FORMS = [['text', 'text'], ['base64', 'base64'], ['null', 'null']];

/** The key and the value of a form, filled from `pattern` if there is one. Both offer the topic's latest schemas. */
export async function keyAndValue(topic, pattern) {
  // Not everybody may read the schemas.
  const { subjects } = await get(['topics', topic, 'schemas']).catch(() => ({ subjects: [] }));
  const latest = (part) => {
    const version = subjects.find(({ name }) => name === `${topic}-${part}`)?.versions[0];
    return version && { schema_id: version.id, subject: `${topic}-${part}`, version: version.version };
  };
  return [datum('Key', pattern?.key ?? null, 1, latest('key')), datum('Value', pattern?.value, 9, latest('value'))];
}

export async function produce(topic, partitions, pattern, written) {
  const [key, value] = await keyAndValue(topic, pattern);
  const numbers = Array.from({ length: partitions }, (_, number) => [number, `Partition ${number}`]);
  const partition = select([['', 'By the key'], ...numbers], pattern?.partition);
  // What lies among dead letters belongs elsewhere.
  const target = h('input', {
    value: topic, required: true, spellcheck: 'false', autocomplete: 'off',
    oninput: () => { partition.disabled = target.value !== topic; },
  });
  const headers = headerRows(pattern?.headers ?? []);
  const done = h('p.done', { role: 'status' });
  value.input.autofocus = true;

  ask({
    title: pattern ? 'Send again' : `Write to ${topic}`, action: 'Send', stays: true, wide: true,
    fields: [
      pattern ? h('div.pair', null, field('Topic', target), field('Partition', partition)) : field('Partition', partition),
      key.element, value.element, headers.element, done,
    ],
    submit: async () => {
      draw(done);
      const at = await post(['topics', target.value, 'messages'], {
        partition: partition.value === '' || partition.disabled ? null : Number(partition.value),
        key: key.read(), value: value.read(), headers: headers.read(),
      });
      const place = target.value === topic ? '' : ` of ${target.value}`;
      draw(done, `Written to partition ${at.partition}${place} at offset ${count(at.offset)}.`);
      if (!place) written(at);
    },
  });
}

/** Headers to change, add and remove. */
export function headerRows(given) {
  const headers = h('div.rows');
  const add = ([header, data]) => {
    const name = h('input', { value: header, placeholder: 'Name', 'aria-label': 'Name of the header' });
    const content = datum(null, data, 1);
    const remove = { type: 'button', 'aria-label': 'Remove this header', onclick: () => row.remove() };
    const row = h('div.row', null, name, content.element, h('button.quiet', remove, '✕'));
    row.read = () => [name.value, content.read()];
    headers.append(row);
    return name;
  };
  given.forEach(add);
  return {
    element: h('fieldset', null, h('legend', null, 'Headers'), headers,
      h('button', { type: 'button', onclick: () => add(['', { text: '' }]).focus() }, 'Add a header')),
    read: () => [...headers.children].map((row) => row.read()),
  };
}

/**
 * A key, a value or a header's value: text, bytes in base64, or none. What nobody has changed is sent as it
 * came: fields make other line ends of some. It can be typed as JSON for its own schema, or else for the `latest`.
 * `given` is undefined for a new one.
 */
function datum(label, given, rows, latest) {
  const schema = given?.decoded ?? latest;
  // A number has characters that a field does not take.
  const data = given && !isText(given) ? { base64: base64(given) } : given;
  const input = rows > 1 || data?.text?.includes('\n')
    ? h('textarea', { rows, spellcheck: 'false' })
    : h('input', { spellcheck: 'false', autocomplete: 'off' });
  const usual = schema ? 'json' : 'text';
  const forms = schema ? [['json', `JSON for ${schema.subject}, version ${schema.version}`], ...FORMS] : FORMS;
  const first = given === null ? 'null' : !given || given.decoded ? usual : data.base64 === undefined ? 'text' : 'base64';
  const form = select(forms, first, {
    'aria-label': `${label ?? 'Value'} as`,
    onchange: () => {
      const both = given?.decoded ? { json: readable(given), base64: base64(given) } : {};
      if (Object.values(both).includes(input.value)) input.value = both[form.value] ?? input.value;
      turn();
    },
  });
  let isChanged = false;
  const turn = () => {
    isChanged = true;
    input.placeholder = form.value === 'null' ? 'null' : '';
  };
  input.value = (given && readable(given)) ?? data?.text ?? data?.base64 ?? '';
  input.setAttribute('aria-label', label ?? 'Value of the header');
  // Typing means that there is to be something.
  input.oninput = () => {
    if (form.value === 'null') form.value = usual;
    turn();
  };
  turn();
  isChanged = false;
  return {
    input,
    element: h('div.datum', null, label && h('span', null, label), form, input),
    read() {
      if (!isChanged && given !== undefined) return given && { ...given, decoded: undefined };
      if (form.value === 'json') return { encode: { json: input.value, schema_id: schema.schema_id, message: schema.message } };
      return form.value === 'null' ? null : { [form.value]: input.value };
    },
  };
}
