// Emptying a topic: all its messages, or those of some partitions, are deleted up to the end.

import { ApiError, post } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { count, plural, sizeOf } from './format.js';

export function purge(topic, done) {
  const { name, partitions } = topic;
  const policy = topic.configs.find((config) => config.name === 'cleanup.policy')?.value ?? '';
  if (!policy.includes('delete')) return refuse(name);
  const which = h('input', {
    placeholder: 'All', spellcheck: 'false', autocomplete: 'off', oninput: () => look(),
  });
  const sum = h('p', { role: 'status' });
  const look = () => {
    const chosen = read(which.value, partitions);
    which.setCustomValidity(chosen ? '' : `Partitions are numbers from 0 to ${partitions.length - 1}, as 0, 2-4`);
    draw(sum, chosen ? told(chosen) : which.validationMessage);
  };
  look();
  return ask({
    title: `Delete the messages of ${name}?`, action: 'Delete the messages', danger: true, typed: name,
    fields: [
      partitions.length > 1 && field('Partitions', which, 'All, or some, as 0, 2-4'), sum,
      h('p', null, 'They are deleted for good, on every broker. The topic and its configuration stay, and new messages continue '
        + 'with the next offset.'),
    ],
    submit: async () => {
      const chosen = read(which.value, partitions);
      const all = chosen.length === partitions.length;
      const answer = await post(['topics', name, 'purge'], { partitions: all ? null : chosen.map((one) => one.partition) });
      done();
      const failed = answer.partitions.filter((one) => one.error);
      if (failed.length) {
        throw new ApiError(failed[0].error.code, `Nothing was deleted in ${plural(failed.length, 'partition')} (${
          failed.map((one) => one.partition).join(', ')}): ${failed[0].error.message}`);
      }
    },
  });
}

function told(chosen) {
  const known = chosen.filter((one) => one.end_offset != null);
  const records = known.reduce((sum, one) => sum + one.end_offset - one.start_offset, 0);
  return [
    h('b', null, known.length < chosen.length ? 'At least ' : 'About ', count(records), records === 1 ? ' message' : ' messages'),
    ` in ${plural(chosen.length, 'partition')} (${sizeOf(chosen)}) will be deleted, and what arrives until then.`,
  ];
}

/** The partitions that `0, 2-4` names; all for nothing, null for what means none. */
function read(text, partitions) {
  if (!text.trim()) return partitions;
  const chosen = new Set();
  for (const part of text.split(',')) {
    const [, from, to = from] = /^\s*(\d+)\s*(?:-\s*(\d+)\s*)?$/.exec(part) ?? [];
    if (from === undefined || Number(to) >= partitions.length || Number(from) > Number(to)) return null;
    for (let at = Number(from); at <= Number(to); at += 1) chosen.add(at);
  }
  return partitions.filter((one) => chosen.has(one.partition));
}

function refuse(name) {
  return ask({
    title: `The messages of ${name} cannot be deleted`,
    fields: [
      h('p', null, 'This topic is compacted (cleanup.policy=compact): it keeps the last message of every key, and '
        + 'Kafka refuses to delete messages of such a topic by their offsets.'),
      h('p', null, 'To delete one key, write a message with that key and the value null. To delete everything, set '
        + 'cleanup.policy to compact,delete first, or delete the topic and create it again.'),
    ],
  });
}
