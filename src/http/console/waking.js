// Waking and cancelling records that sleep: first how many that would be, then the change.

import { ApiError, post } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { count, plural } from './format.js';
import { problem } from './notices.js';
import { link } from './router.js';

/** A search reads the whole topic, so it is not begun at every letter. */
const TYPING_MS = 400;
const MOST_NAMED = 8;
const PARTS = [['any', 'Anywhere'], ['key', 'In keys'], ['value', 'In values'], ['header', 'In headers']];
const WORDS = {
  wake: { verb: 'Wake', done: 'woken', effect: 'A woken record is due at once, and goes to the next member that has room.' },
  cancel: {
    verb: 'Cancel', done: 'cancelled',
    effect: 'A cancelled record is never delivered to this queue, and gets no dead letter. It stays in its topic, for other groups.',
  },
};

const path = (queue) => ['queues', queue, 'sleepers'];
const place = ({ topic, partition }) => `${topic}-${partition}`;
const question = (action, what) => ({ action: `${WORDS[action].verb} ${what}`, danger: action === 'cancel', leave: 'Close' });

/** Makes a change. The form stays if a part of it is left, since the same request goes on with that. */
async function execute(queue, change, changed) {
  const done = await post(path(queue), { ...change, execute: true }).finally(changed);
  const failed = done.partitions.filter((one) => one.error);
  if (!failed.length) return done;
  throw new ApiError(failed[0].error.code, `${plural(done.records, 'record')} ${WORDS[change.action].done}, but ${
    plural(failed.length, 'partition')} not finished. ${place(failed[0])}: ${failed[0].error.message}`);
}

export function changeOne(queue, action, { topic, partition, offset }, changed) {
  const { verb, done, effect } = WORDS[action];
  ask({
    ...question(action, 'the record'), title: `${verb} offset ${count(offset)} of ${topic}-${partition}?`,
    fields: [h('p', null, effect)],
    submit: async () => {
      const { records } = await execute(queue, { action, topic, partition, offset }, changed);
      if (!records) throw new ApiError(`Not ${done}:`, 'it is no longer delayed.');
    },
  });
}

/** Changes all that sleep, or those that a search finds, after a dry run. */
export function changeMany(queue, action, topics, changed) {
  const { verb, done, effect } = WORDS[action];
  const outcome = h('div.proposal', { role: 'status' });
  const text = h('input', {
    type: 'search', spellcheck: 'false', autofocus: true, oninput: () => dryRun(TYPING_MS),
    // Who presses Enter here means to search, not to confirm.
    onkeydown: (event) => { if (event.key === 'Enter') event.preventDefault(); },
  });
  const part = select(PARTS, 'any', { onchange: () => text.value && dryRun() });
  const topic = select([['', 'All topics'], ...topics.map((name) => [name, name])], '', { onchange: () => dryRun() });
  const chosen = () => ({
    action, topic: topic.value || null, ...(text.value ? { search: { query: text.value, in: part.value } } : { all: true }),
  });
  let trying = new AbortController();
  let ready;
  async function dryRun(wait = 0) {
    trying.abort();
    trying = new AbortController();
    const { signal } = trying;
    ready(false);
    draw(outcome, h('p.hint', null, 'A dry run counts the records…'));
    await new Promise((resolve) => setTimeout(resolve, wait));
    try {
      const dry = await post(path(queue), chosen(), signal);
      if (signal.aborted) return;
      ready(dry.records > 0);
      draw(outcome, h('p', null, h('b', null, `${dry.is_complete ? '' : 'At least '}${plural(dry.records, 'record')}`), ` would be ${done}`,
        text.value ? '. ' : ': all that are delayed. ', text.value && matches(dry, { q: text.value, in: part.value })), gaps(dry));
    } catch (error) {
      if (!signal.aborted) draw(outcome, problem(error, () => dryRun()));
    }
  }
  ask({
    ...question(action, 'the records'), title: `${verb} delayed records?`, wide: true, typed: action === 'cancel' && queue,
    waits: (given) => { ready = given; },
    fields: [
      h('div.pair', null, field('Text to find', text, 'Leave it empty for all. Case is ignored'), field('Where', part)),
      ...(topics.length > 1 ? [field('Topic', topic)] : []), outcome,
      h('p.hint', null, effect, ' Records that become delayed before you confirm are taken too.'),
    ],
    submit: () => execute(queue, chosen(), changed),
  }).then(() => trying.abort());
  dryRun();
}

function matches({ partitions }, search) {
  const topics = [...new Set(partitions.filter((one) => one.records).map((one) => one.topic))].slice(0, MOST_NAMED);
  return topics.length > 0 && ['See the matches, also those that are not delayed, in ', topics.map((name, at) =>
    [at > 0 && ', ', h('a', { href: link(['topics', name], search), target: '_blank' }, name)]), '.'];
}

function gaps({ partitions }) {
  const all = partitions.filter((one) => one.error || one.unread_offset != null);
  return all.length > 0 && h('ul.sentences', null,
    all.slice(0, MOST_NAMED).map((one) => h('li', null, one.error
      ? `${place(one)} is not counted: ${one.error.message}`
      : `${place(one)} is left out from offset ${count(one.unread_offset)} on: the group has not come to those records.`)),
    all.length > MOST_NAMED && h('li', null, `And ${plural(all.length - MOST_NAMED, 'more partition')}.`));
}
