// What of a tiered topic lies on the brokers and what in remote storage, and the requests that it took.

import { draw, h } from './dom.js';
import { bytes, count, plural } from './format.js';
import { fresh } from './fresh.js';
import { command, empty, option } from './notices.js';
import { figure, table } from './table.js';

// A store that is away gives every partition the same problem.
const MOST_NOTICES = 5;

export function storage(topic, signal) {
  const alert = h('div');
  const top = h('div');
  const stores = h('p.facts');
  const tiers = table({
    label: 'Tiers', signal, key: (row) => row.partition, sort: { name: 'Partition', down: false },
    columns: [
      { name: 'Partition', width: '6.2rem', by: (row) => row.partition, cell: (row) => row.partition },
      { name: 'Remote offsets', live: true, cell: (row) => (row.remote ? offsets(row.start_offset, row.remote.end_offset) : '–') },
      figure('Objects', '6rem', (row) => row.remote?.objects, { class: 'wide' }),
      figure('Remote size', '8rem', (row) => row.remote?.size_bytes, { class: 'roomy', format: bytes }),
      { name: 'Local offsets', cell: (row) => offsets(row.local_start_offset, row.end_offset) },
      figure('Local size', '7rem', (row) => row.local_bytes, { class: 'roomy', format: bytes }),
      figure('To upload', '7rem', (row) => row.remote?.pending_bytes, { class: 'wide', format: bytes }),
    ],
  });
  const requests = table({
    label: 'Requests to the store', signal, key: (row) => row.node_id, sort: { name: 'Broker', down: false },
    columns: [
      { name: 'Broker', by: (row) => row.node_id, cell: (row) => row.node_id },
      figure('PUT', '5.5rem', (row) => row.puts, { live: true }),
      figure('GET', '5.5rem', (row) => row.gets, { live: true }),
      figure('HEAD', '5.5rem', (row) => row.heads, { class: 'wide' }),
      figure('LIST', '5.5rem', (row) => row.lists, { class: 'wide' }),
      figure('DELETE', '6rem', (row) => row.deletes, { class: 'wide' }),
      figure('Failed', '5.5rem', (row) => row.failed, { live: true }),
      figure('Uploaded', '7rem', (row) => row.uploaded_bytes, { class: 'roomy', format: bytes }),
      figure('Downloaded', '8rem', (row) => row.downloaded_bytes, { class: 'roomy', format: bytes }),
      figure('Cached', '6.5rem', (row) => row.cache_bytes, { class: 'wide', format: bytes }),
    ],
  });
  const tables = h('section', { hidden: true }, tiers.element, h('h2', null, 'Requests to the store'), stores, requests.element);
  fresh(['topics', topic, 'storage'], {
    signal, alert, every: 2000,
    show: (view) => {
      tables.hidden = !view.tiered;
      draw(top, notices(view), view.tiered ? summary(view) : notTiered(topic));
      const urls = [...new Set(view.brokers.map((broker) => broker.url))];
      stores.textContent = `For all topics, since each broker started. The store is ${urls.join(' or ') || 'not known'}.`;
      tiers.set(view.partitions);
      requests.set(view.brokers);
    },
  });
  return { element: h('section', null, alert, top, tables) };
}

const offsets = (start, end) => (start < end ? `${count(start)} to ${count(end - 1)}` : 'none');

function summary({ partitions, not_known: unknown }) {
  const sum = (of) => partitions.reduce((total, partition) => total + (of(partition) ?? 0), 0);
  const deleting = sum((it) => it.remote?.deleting_objects);
  const diverged = sum((it) => it.remote?.diverged_objects);
  const waiting = partitions.filter((it) => !it.remote).length;
  return h('p.facts', null, [
    `${bytes(sum((it) => it.remote?.size_bytes))} in ${plural(sum((it) => it.remote?.objects), 'object')}, `
      + `${bytes(sum((it) => it.local_bytes))} on the leaders. Messages are in both tiers until their local retention ends.`,
    deleting > 0 && `${plural(deleting, 'object is', 'objects are')} being deleted.`,
    diverged > 0 && `${plural(diverged, 'object is', 'objects are')} not read, as after an unclean election.`,
    waiting > 0 && `The objects of ${plural(waiting, 'partition')} are not known yet.`,
    unknown.length > 0 && `Not known, as their leaders did not answer: partitions ${unknown.join(', ')}.`,
  ].filter(Boolean).join(' '));
}

function notices({ notices: all }) {
  const more = all.length - MOST_NOTICES;
  const shown = more > 1 ? [...all.slice(0, MOST_NOTICES), `And ${more} more: “ottla remote --describe” lists all.`] : all;
  return shown.map((sentence) => h('div.notice.warn', { role: 'status' }, h('span', null, sentence)));
}

function notTiered(topic) {
  return empty('All messages are on the brokers',
    h('p', null, 'A tiered topic keeps only its recent messages there, and the others in remote storage:'),
    command(`ottla configs --alter ${option('--topic', topic)} --add-config remote.storage.enable=true,local.retention.ms=3600000`));
}
