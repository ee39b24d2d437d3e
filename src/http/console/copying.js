// Copying a topic: a new one like it, and its messages if they are wanted. The node copies them, whether somebody
// looks or not; the new topic's page shows how far it is.

import { get, post, remove } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { count, plural, sizeOf } from './format.js';
import { canChange, now } from './live.js';
import { problem } from './notices.js';
import { go, link } from './router.js';

const PAUSE_MS = 1000;
/** The topic to which a copy was begun here, until its page follows that. */
let begun = null;

export function copy(topic) {
  const name = h('input', {
    value: `${topic.name}-copy`, required: true, autofocus: true, pattern: '[a-zA-Z0-9._\\-]{1,249}',
    spellcheck: 'false', autocomplete: 'off',
  });
  const records = topic.partitions.reduce((sum, one) => sum + (one.end_offset - one.start_offset || 0), 0);
  const withMessages = h('input', { type: 'checkbox', onchange: () => { limits.hidden = !withMessages.checked; } });
  const limits = h('p.hint', { hidden: true },
    'Messages stay in their partitions, in their order, with key, headers and time. Not copied: their offsets (they are '
    + 'numbered anew), the offsets of consumer groups, what arrives from now on, and transactions that are still open. '
    + 'This node copies in the background; it needs room for as much again.');
  ask({
    title: `Copy ${topic.name}`, action: 'Copy',
    fields: [
      field('Name of the new topic', name, 'Letters, digits, dots, hyphens and underscores'),
      h('p', null, `It gets ${plural(topic.partitions.length, 'partition')}, ${
        plural(topic.partitions[0]?.replicas.length ?? 0, 'replica')} of each, and the same configuration.`),
      h('label.check', null, withMessages, `Copy the messages too (about ${count(records)}, ${sizeOf(topic.partitions)})`),
      limits,
    ],
    submit: async () => {
      const made = await post(['copies'], { from: topic.name, to: name.value, records: withMessages.checked });
      begun = made.copy && made.name;
      go(['topics', name.value]);
    },
  });
}

/** Shows in `place` how far the copy to a topic is, as long as there is one, and calls `ended()` behind it. */
export function follow(topic, place, signal, ended) {
  let wasRunning = begun === topic;
  begun = null;
  const look = async () => {
    const { copy: it } = await get(['copies', topic], {}, signal);
    if (signal.aborted) return;
    const isRunning = it?.state === 'running' || it?.state === 'elsewhere';
    // Who comes later need not hear that all went well.
    const isNews = it && (isRunning || wasRunning || it.state === 'failed' || it.state === 'cut_off');
    draw(place, isNews && told(it, signal, look, () => draw(place)));
    if (wasRunning && !isRunning) ended();
    wasRunning = isRunning;
    if (isRunning) setTimeout(() => signal.aborted || look().catch(refuse), PAUSE_MS);
  };
  // The topic may just have been deleted: its page says so.
  const refuse = (error) => signal.aborted || error.status === 404 || draw(place, problem(error, () => look().catch(refuse)));
  look().catch(refuse);
}

function told(it, signal, look, close) {
  const from = h('a', { href: link(['topics', it.from]) }, it.from);
  const records = it.records !== null && plural(it.records, 'message');
  const act = (text, then) => canChange() && h('button', {
    type: 'button',
    onclick: async ({ currentTarget: button }) => {
      button.disabled = true;
      await remove(['copies', it.to]).then(then, (error) => signal.aborted || button.after(problem(error)));
    },
  }, text);
  const line = (kind, ...parts) => h(`div.notice.${kind}`, { key: it.state, role: 'status' }, h('span', null, parts));
  switch (it.state) {
    case 'running':
      return line('calm', h('progress', {
        max: it.total_offsets || 1, value: it.total_offsets - it.left_offsets, 'aria-label': 'Copied',
      }), ' Copying from ', from, `: ${records}, ${count(it.left_offsets)} to go. `, act('Stop', look));
    case 'elsewhere': {
      const there = now.cluster?.brokers.find((broker) => broker.node_id === it.node_id)?.console;
      return line('calm', `Node ${it.node_id} is copying from `, from, ` into this topic: ${count(it.left_offsets)} to go. `,
        there && h('a', { href: new URL(location.hash, there).href }, 'Open its console'));
    }
    case 'done':
      return line('good', `All ${records} of `, from, ' are copied. ', h('button', { type: 'button', onclick: close }, 'Close'));
    case 'stopped':
      return line('warn', 'The copy from ', from, ` was stopped: ${records} are here. `,
        h('button', { type: 'button', onclick: close }, 'Close'));
    case 'cut_off':
      return line('warn', h('strong', null, 'This copy is not complete. '), `Node ${it.node_id} stopped while it copied from `,
        from, `, with about ${plural(it.left_offsets, 'message')} to go. Delete this topic and copy again, or `,
        act('Keep what is here', close));
    default:
      return line('error', h('strong', null, 'The copy from ', from, ' has failed. '), `${records} are here. `, it.reason);
  }
}
