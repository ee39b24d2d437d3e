// Who writes to a topic: the producers that its partitions remember.

import { h } from './dom.js';
import { ago } from './format.js';
import { fresh } from './fresh.js';
import { command, empty, option } from './notices.js';
import { figure, table } from './table.js';

export function producers(topic, signal) {
  const alert = h('div');
  const missing = h('p.hint', { hidden: true });
  let isKnown = false;
  const list = table({
    label: 'Producers', signal, key: (row) => `${row.partition}:${row.producer_id}`,
    sort: { name: 'Partition', down: false }, empty: () => isKnown && nobody(topic),
    columns: [
      { name: 'Partition', width: '6.5rem', by: (row) => row.partition, cell: (row) => row.partition },
      { name: 'Transactional id', by: (row) => row.transactional_id ?? '', cell: (row) => row.transactional_id ?? '–' },
      figure('Producer', '7rem', (row) => row.producer_id, { format: String }),
      figure('Epoch', '5rem', (row) => row.producer_epoch, { class: 'wide' }),
      figure('Last sequence', '8.5rem', (row) => row.last_sequence, { class: 'wide' }),
      {
        name: 'Last message', class: 'roomy', width: '9rem', by: (row) => row.last_at_ms ?? 0,
        cell: (row) => (row.last_at_ms == null ? '–' : ago(row.last_at_ms)),
      },
      figure('Open since offset', '10rem', (row) => row.open_since_offset, { live: true }),
    ],
  });
  fresh(['topics', topic, 'producers'], {
    signal, alert, every: 5000,
    show: ({ producers: known, not_known: unknown }) => {
      isKnown = true;
      missing.hidden = unknown.length === 0;
      missing.textContent = `Not known, as their leaders did not answer: partitions ${unknown.join(', ')}.`;
      list.set(known);
    },
  });
  return {
    element: h('section', null,
      h('p.hint', null, 'Idempotent and transactional producers, until producer.id.expiration.ms after their last message. '
        + 'read_committed consumers wait at the first open transaction.'),
      missing, alert, list.element),
  };
}

function nobody(topic) {
  return empty('No producer is remembered here',
    h('p', null, 'Only idempotent and transactional producers are. Most clients are idempotent unless told otherwise:'),
    command(`ottla console-producer ${option('--topic', topic)}`));
}
