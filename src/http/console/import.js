// An export, written to a topic again. The node checks the file before anything is written.

import { upload } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { plural } from './format.js';
import { command, option, problem } from './notices.js';

const MOST_BYTES = 8 << 20;

export function importInto(topic, imported) {
  const outcome = h('div', { role: 'status' });
  let checking = new AbortController();
  let ready;
  const send = (isDry, signal) => upload(['topics', topic, 'import'],
    { by_key: byKey.checked, new_timestamps: isNew.checked, dry_run: isDry }, file.files[0], signal);
  const check = async () => {
    checking.abort();
    checking = new AbortController();
    const { signal } = checking;
    ready(false);
    draw(outcome);
    if (!file.files.length) return;
    if (file.files[0].size > MOST_BYTES) {
      draw(outcome, h('p', null, 'This file has more than 8 MiB. Import it in a terminal:'), command(`ottla import FILE ${option('--topic', topic)}`));
      return;
    }
    try {
      const { records, skipped, warning } = await send(true, signal);
      draw(outcome, h('p', null, h('b', null, plural(records, 'message')), ' will be written.',
        skipped > 0 && ` Left out: ${plural(skipped, 'message')} of aborted or open transactions.`),
      warning && h('div.notice.warn', null, h('span', null, warning)));
      ready(records > 0);
    } catch (error) {
      if (!signal.aborted) draw(outcome, problem(error));
    }
  };
  const file = h('input', { type: 'file', required: true, onchange: check });
  const byKey = h('input', { type: 'checkbox', onchange: check });
  const isNew = h('input', { type: 'checkbox', onchange: check });
  ask({
    title: `Import into ${topic}`, action: 'Import', waits: (given) => { ready = given; },
    fields: [
      field('File', file, 'An export, as JSON lines or CSV. Messages keep their keys, headers, partitions and timestamps.'),
      h('label.check', null, byKey, 'Choose partitions by the keys'),
      h('label.check', null, isNew, 'Give them the time of now'), outcome,
    ],
    submit: async () => {
      await send(false);
      imported();
    },
  });
}
