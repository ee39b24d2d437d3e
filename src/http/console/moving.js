// Replicas on their way to other brokers: what a plan would cost, before anything moves, and how far it is. The node
// answers from the cluster's metadata, so that everything goes on without this page.

import { ApiError, get, patch, post, remove } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h, soon } from './dom.js';
import { bytes, count, lasting, plural } from './format.js';
import { fresh } from './fresh.js';
import { canChangeCluster } from './live.js';
import { problem } from './notices.js';
import { figure, table } from './table.js';

const MB = 1_000_000;
/** So often a limit is seen without a move before it counts as forgotten. */
const LOOKS = 2;

/**
 * Asks for a plan, says what it costs, and carries it out if that is wanted. `plan()` gives where to ask,
 * `[path, query]`, or null while that is not known; `nothing` is said where nothing needs to move. `fields(look)` can
 * ask for more, and call `look` when that has changed. `first()` is done before anything moves, and gives how to take it
 * back if nothing can. `done()` is called once it has begun.
 */
export function propose({ title, action, plan, nothing, fields, first, done }) {
  const closed = new AbortController();
  const alert = h('div');
  const cost = h('p', { role: 'status' }, 'Asking what that would cost…');
  const room = h('div');
  const hint = h('span');
  const brokers = shares(closed.signal);
  const speed = h('input', {
    type: 'number', min: 0.001, step: 'any', placeholder: 'no limit', oninput: () => draw(hint, estimate(speed.value, found)),
  });
  const limit = field('Limit for each broker, in MB/s', speed, hint);
  const moving = h('div.proposal', { hidden: true }, room, h('div.preview', null, brokers.element), limit);
  let found = null;
  let ready = () => {};
  let asked = 0;
  const look = soon(async () => {
    const turn = ++asked;
    ready(false);
    const where = plan();
    if (!where) {
      draw(cost);
      moving.hidden = true;
      return;
    }
    try {
      const answer = await get(...where, closed.signal);
      if (turn !== asked) return;
      found = answer;
      const isMoving = found.moves.length > 0;
      draw(alert);
      draw(cost, isMoving ? told(found) : nothing);
      draw(room, tight(found));
      draw(hint, estimate(speed.value, found));
      brokers.set(found.brokers);
      moving.hidden = !isMoving;
      limit.hidden = !found.copied_bytes;
      ready(isMoving);
    } catch (error) {
      if (turn !== asked || closed.signal.aborted) return;
      moving.hidden = true;
      draw(cost);
      draw(alert, problem(error));
    }
  }, 150);
  look();
  return ask({
    title, action, wide: true, waits: (enable) => { ready = enable; },
    fields: [...(fields?.(look) ?? []), h('div.proposal', null, alert, cost), moving],
    submit: async () => {
      const throttle = speed.value && !limit.hidden ? Math.round(Number(speed.value) * MB) : null;
      const takeBack = await first?.();
      let refused;
      try {
        refused = (await post(['reassignments'], { moves: found.moves, throttle })).refused;
      } catch (error) {
        // Without an answer it may have begun.
        if (error.status) await takeBack?.();
        // What is shown is not what would happen any more.
        if (error.code === 'PLAN_OUTDATED') look();
        throw error;
      }
      done?.();
      check(refused, 'keep their replicas');
    },
  }).finally(() => closed.abort());
}

function check(refused, outcome) {
  if (!refused.length) return;
  const [{ topic, partition, error }] = refused;
  throw new ApiError(error.code, `${plural(refused.length, 'partition')} ${outcome}. ${topic}-${partition}: ${error.message}`);
}

function told({ moves, copied_bytes: copied, unknown_sizes: unknown }) {
  const size = copied || unknown ? [unknown > 0 && 'at least ', bytes(copied), ' are copied'] : 'nothing is copied';
  return [h('b', null, plural(moves.length, 'partition changes', 'partitions change'), ', and ', size, '.'),
    ' Clients can read and write all the time. Nothing has moved yet.'];
}

/** Brokers that may run out of room, and replicas in the same rack. */
function tight({ brokers, crowded }) {
  const beside = crowded > 0 && h('div.notice.warn', null, h('strong', null, 'Replicas would fail together: '),
    `of ${plural(crowded, 'partition')}, several get into the same rack.`);
  const gets = ({ before, after }) => after.size_bytes - before.size_bytes;
  const full = brokers.filter((broker) => broker.usable_bytes != null && gets(broker) > broker.usable_bytes)
    .map((broker) => h('div.notice.warn', null, h('strong', null, `Broker ${broker.node_id} has too little disk space: `),
      `it gets ${bytes(gets(broker))}, and has ${bytes(broker.usable_bytes)} left.`));
  return [beside, full];
}

function estimate(speed, plan) {
  if (!(Number(speed) > 0)) return 'Without a limit copying is fastest, but clients may have to wait longer for answers.';
  return plan && `This takes at least ${lasting(plan.busiest_bytes / (speed * MB))}. The limit ends with the last move.`;
}

function shares(signal) {
  const change = (name, width, of, { format = count, ...more } = {}) => ({
    name, width, ...more, class: `number ${more.class ?? ''}`,
    cell: ({ before, after }) => {
      const [was, is] = [format(of(before)), format(of(after))];
      return was === is ? was : [`${was} → `, h('b', null, is)];
    },
  });
  return table({
    label: 'What each broker has and gets', signal, key: (row) => row.node_id,
    columns: [
      { name: 'Broker', cell: (row) => `Broker ${row.node_id}` },
      change('Replicas', '7.5rem', (share) => share.replicas, { class: 'roomy' }),
      change('Should lead', '7.5rem', (share) => share.leads, { class: 'roomy' }),
      change('Size', '10rem', (share) => share.size_bytes, { format: bytes }),
    ],
  });
}

/** Shows how far everything is that is under way, and calls `changed(isMoving)` when that begins or ends. */
export function progress(signal, changed) {
  const alert = h('div');
  const place = h('div');
  let wasMoving = null;
  let hasEnded = false;
  let idle = 0;
  const again = fresh(['reassignments'], {
    signal, alert, every: 2000,
    show: (now) => {
      const isMoving = now.partitions > 0;
      hasEnded = !isMoving && (hasEnded || wasMoving === true);
      idle = isMoving ? 0 : idle + 1;
      // What was known before is shown before anything can be asked again.
      const look = () => again();
      const close = () => {
        hasEnded = false;
        draw(place);
      };
      // The node takes its limit away just after the last move.
      const isLeft = now.throttle != null && idle > LOOKS;
      draw(place, isMoving ? underWay(now, look) : [isLeft && leftOver(now, look), hasEnded && ended(close)]);
      if (isMoving !== wasMoving) changed(isMoving);
      wasMoving = isMoving;
    },
  });
  return { element: h('div', null, alert, place), again };
}

function underWay(now, again) {
  const { partitions, done_partitions: done, copied_bytes: copied, left_bytes: left, throttle, waits_for: away } = now;
  return h('div.notice.calm', { key: 'moving' },
    h('progress', { max: copied + left || 1, value: copied, 'aria-label': 'Copied' }),
    h('span', null, h('b', null, ` ${plural(partitions, 'partition is', 'partitions are')} being reassigned`),
      done > 0 && `, ${count(done)} already have them`, `. ${remaining(now)} `,
      throttle != null && `Each broker copies at most ${bytes(throttle)}/s. `,
      away.length > 0 && h('b.bad', null, `Broker ${away.join(', ')} should get some, and is out of service: start it, or cancel. `)),
    canChangeCluster() && [
      h('button', { type: 'button', onclick: () => changeLimit(now, again) }, 'Change the limit'),
      h('button', { type: 'button', onclick: () => cancel(now, again) }, 'Cancel'),
    ]);
}

/** How much is left, and how long that takes as far as anybody can tell. */
export function remaining({ left_bytes: left, bytes_per_s: rate, left_s: seconds }) {
  if (!left) return seconds == null ? 'How much is left is not known yet.' : 'All is copied, and the last replicas are joining.';
  const size = `${bytes(left)} to go${rate ? ` at ${bytes(rate)}/s` : ''}`;
  return `${size}, ${seconds == null ? 'time left not known yet' : `about ${lasting(seconds)} left`}.`;
}

function ended(close) {
  return h('div.notice.good', { key: 'ended', role: 'status' }, h('span', null, 'Nothing is moving any more. '),
    h('button', { type: 'button', onclick: close }, 'Close'));
}

/** Whoever set the limit has not taken it away. */
function leftOver({ throttle }, again) {
  const free = async ({ currentTarget: button }) => {
    button.disabled = true;
    await patch(['reassignments'], { throttle: null }).then(again, (error) => button.after(problem(error)));
  };
  return h('div.notice.warn', { key: 'left-over' },
    h('span', null, `Nothing is moving, but copying is still limited to ${bytes(throttle)}/s for each broker. `),
    canChangeCluster() && h('button', { type: 'button', onclick: free }, 'Remove the throttle'));
}

function changeLimit({ throttle }, done) {
  const speed = h('input', {
    type: 'number', min: 0.001, step: 'any', placeholder: 'no limit', autofocus: true, value: throttle == null ? '' : throttle / MB,
  });
  ask({
    title: 'Throttle the reassignment', action: 'Save',
    fields: [field('Limit for each broker, in MB/s', speed, 'Leave it empty for no limit.')],
    submit: async () => {
      await patch(['reassignments'], { throttle: speed.value ? Math.round(Number(speed.value) * MB) : null });
      done();
    },
  });
}

function cancel({ partitions }, done) {
  ask({
    title: 'Cancel the moves?', action: 'Cancel the moves', danger: true,
    fields: [h('p', null, `${plural(partitions, 'partition keeps', 'partitions keep')} the replicas that they had before, and what `
      + 'was copied for them is deleted. Partitions that already have their new replicas stay as they are.')],
    submit: async () => {
      const { refused } = await remove(['reassignments']);
      done();
      check(refused, 'could not go back');
    },
  });
}
