// Registering a schema. The registry's verdict on its compatibility comes first.

import { registry } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { problem } from './notices.js';

const TYPES = [['AVRO', 'Avro'], ['PROTOBUF', 'Protobuf'], ['JSON', 'JSON Schema']];
/** The check waits for a pause in typing. */
const PAUSE_MS = 300;

/** `subjects` are those that the topic has. The form begins with the latest version of the chosen one. */
export function register(topic, subjects, registered) {
  const verdict = h('div', { role: 'status' });
  let checking = new AbortController();
  let pause;
  let ready;
  let latest;
  // A new version most likely needs the same other schemas.
  const body = () => ({ schemaType: type.value, schema: text.value, references: latest?.references });
  const check = async (signal) => {
    try {
      const answer = await registry(['compatibility', 'subjects', subject.value, 'versions'], { verbose: true }, body(), signal);
      // The registry calls a schema that it cannot parse incompatible.
      const isInvalid = answer.messages?.some((message) => message.startsWith('Invalid schema'));
      draw(verdict, answer.is_compatible
        ? h('p.done', null, latest ? 'Compatible with the earlier versions.' : 'Valid. It will be the first version.')
        : h('div.notice.warn', null, h('strong', null, isInvalid ? 'Not valid' : 'Not compatible'),
          h('ul', null, answer.messages.map((message) => h('li', null, message)))));
      ready(answer.is_compatible);
    } catch (error) {
      if (!signal.aborted) draw(verdict, problem(error));
    }
  };
  const changed = () => {
    checking.abort();
    checking = new AbortController();
    clearTimeout(pause);
    ready?.(false);
    draw(verdict);
    if (text.value.trim()) pause = setTimeout(check, PAUSE_MS, checking.signal);
  };
  const choose = () => {
    const isUntouched = text.value === (latest?.text ?? '');
    latest = subjects.find(({ name }) => name === subject.value)?.versions[0];
    if (isUntouched) [text.value, type.value] = [latest?.text ?? '', latest?.type ?? 'AVRO'];
    changed();
  };
  const names = new Set([`${topic}-value`, `${topic}-key`, ...subjects.map(({ name }) => name)]);
  const subject = select([...names].map((name) => [name, name]), `${topic}-value`, { onchange: choose });
  const type = select(TYPES, 'AVRO', { onchange: changed });
  const text = h('textarea', { rows: 14, spellcheck: 'false', required: true, autofocus: true, oninput: changed });
  choose();
  ask({
    title: 'Register a schema', action: 'Register', wide: true, waits: (given) => { ready = given; },
    fields: [h('div.pair', null, field('Subject', subject), field('Type', type)), field('Schema', text), verdict],
    submit: async () => {
      await registry(['subjects', subject.value, 'versions'], {}, body());
      registered();
    },
  });
}
