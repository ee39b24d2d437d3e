// How messages come: page by page, live, or found by a search that the brokers run.

import { ApiError, get, stream } from './api.js';
import { h } from './dom.js';
import { bytes, plural } from './format.js';

const PAGE = 100;
const MOST_FOUND = 500;
/** Why a search ended before it had seen everything. */
const ENDS = {
  limit: `: the search stops at ${MOST_FOUND}, there may be more`,
  budget: ': the search stopped at its limit of 64 GB. Narrow it by partition or time',
};

/** Where a list or a search begins, as the API's `offset` and `timestamp_ms`. */
export function start({ from, point, search }) {
  const since = search?.since ? Date.now() - Number(search.since) : null;
  return { offset: from === 'offset' ? point || 0 : null, timestamp_ms: from === 'time' ? new Date(point || Date.now()).getTime() : since };
}

/** Why what is shown is not all. */
function missing(partitions) {
  if (!partitions?.length) return null;
  const [which, has, its] = partitions.length === 1
    ? ['Partition', 'has', 'its'] : ['Partitions', 'have', 'their'];
  return h('b.bad', null, ` ${which} ${partitions.join(', ')} ${has} no leader: ${its} messages are missing.`);
}

/**
 * Begins to read. `add` is given messages that follow, `live` each new one; `changed` is called when
 * there is something else to tell. The reading ends with `signal`, or by `stop()`.
 */
export function reading(topic, wanted, { signal, add, live, changed, failed }) {
  const own = new AbortController();
  signal.addEventListener('abort', () => own.abort(), { signal: own.signal });
  const state = {
    isSearch: Boolean(wanted.search), isLive: false, isDone: false, more: null,
    stop() {
      own.abort();
      Object.assign(state, { isDone: true, more: null, isStopped: true });
      changed();
    },
  };
  const hear = { signal: own.signal, topic, wanted, state, add, live, changed, failed };
  const begin = wanted.search ? search : wanted.from === 'live' ? follow : pages;
  begin(hear).catch((error) => {
    if (own.signal.aborted) return;
    Object.assign(state, { isDone: true, hasFailed: true });
    failed(error);
    changed();
  });
  return state;
}

async function pages({ signal, topic, wanted, state, add, changed, failed }) {
  const query = { partition: wanted.partition, limit: PAGE, ...start(wanted) };
  if (wanted.from === 'start' || wanted.from === 'end') query.from = wanted.from;
  const order = wanted.from === 'end' ? 'newest first' : 'oldest first';
  state.told = (shown) => (state.isDone
    ? [`${plural(shown, 'message')}, ${order}${state.more ? '' : ': that is all'}`, missing(state.unreadable)]
    : 'Reading…');

  const page = async (at) => {
    state.more = null;
    const answer = await get(['topics', topic, 'messages'], { ...query, page: at }, signal);
    state.isDone = true;
    state.unreadable = answer.unreadable.length ? answer.unreadable : state.unreadable;
    // A page can be empty where a log was compacted, and more can follow all the same.
    state.more = answer.next ? () => page(answer.next).catch((error) => signal.aborted || failed(error)) : null;
    add(answer.messages);
    changed();
  };
  await page();
}

async function follow({ signal, topic, wanted, state, live, changed }) {
  let received = 0;
  state.isLive = true;
  state.told = () => (state.isDone ? `Live: ${plural(received, 'message')} since you opened this` : 'Connecting…');
  await stream(['topics', topic, 'tail'], { partition: wanted.partition }, {
    signal,
    opened: () => {
      state.isDone = true;
      changed();
    },
    on: (name, data) => {
      if (name === 'failed') throw refusal(data);
      received += 1;
      live(data);
    },
  });
  throw new ApiError('The live view has ended', 'The node stopped sending. It may be restarting.');
}

async function search({ signal, topic, wanted, state, add, changed }) {
  const { since, ...query } = wanted.search;
  const { offset, timestamp_ms: from } = start(wanted);
  let progress = null;
  let end = null;
  state.told = (found) => [
    !state.isDone && h('progress', {
      max: progress?.total_bytes || 1, value: progress?.scanned_bytes ?? 0, 'aria-label': 'Searched',
    }),
    `${plural(found, 'message')} found`,
    progress && ` in ${plural(progress.scanned_records, 'record')}`,
    progress && ` (${bytes(progress.scanned_bytes)} of ${bytes(progress.total_bytes)})`,
    state.isStopped ? ', cancelled' : ENDS[end],
    missing(state.unreadable),
    !state.isDone && [' ', h('button', { type: 'button', onclick: state.stop }, 'Cancel')],
  ];
  await stream(['topics', topic, 'search'], {
    ...query, order: wanted.from === 'end' ? 'newest' : 'oldest', partition: wanted.partition,
    offset, from_ms: from, limit: MOST_FOUND,
  }, {
    signal,
    on: (name, data) => {
      if (name === 'failed') throw refusal(data);
      if (name === 'match') add([data]);
      if (name === 'progress') progress = data;
      if (name === 'done') {
        end = data.reason;
        state.unreadable = data.unreadable.length ? data.unreadable : null;
      }
      changed();
    },
  });
  if (!end) throw new ApiError('The search was cut off', 'What was found so far is shown.');
  state.isDone = true;
  changed();
}

const refusal = ({ error }) => new ApiError(error.code, error.message);
