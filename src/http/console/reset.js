// Resetting a group's offsets: what would change is shown before anything does.

import { post } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h, soon } from './dom.js';
import { count, plural } from './format.js';
import { problem } from './notices.js';
import { figure, table } from './table.js';

const TO = [
  ['earliest', 'The beginning'],
  ['latest', 'The end'],
  ['timestamp_ms', 'A time'],
  ['shift', 'Some messages back or forward'],
  ['offset', 'An offset'],
];

export function reset(group, { offsets, members, streams }, done) {
  const closed = new AbortController();
  const internal = new Set(streams?.internal_topics.map((row) => row.name));
  const topics = [...new Set(offsets.map((row) => row.topic))].filter((name) => !internal.has(name)).sort();
  const alert = h('div');
  const sum = h('p.hint', { role: 'status' });
  const preview = table({
    label: 'Preview', signal: closed.signal, key: (row) => `${row.topic}:${row.partition}`,
    columns: [
      { name: 'Topic', cell: (row) => row.topic },
      figure('Partition', '5.5rem', (row) => row.partition),
      figure('Now', '7rem', (row) => row.before, { class: 'roomy' }),
      figure('Then', '6rem', (row) => row.after, { format: (offset) => h('b', null, count(offset)) }),
      figure('Change', '6rem', ({ before, after }) => (before == null ? null : after - before),
        { format: (change) => (change > 0 ? `+${count(change)}` : count(change)) }),
    ],
  });

  const question = () => {
    const value = point.type === 'datetime-local' ? new Date(point.value).getTime() : Number(point.value);
    return {
      topic: topic.value || null,
      partitions: partition.value === '' ? null : [Number(partition.value)],
      to: point.hidden ? to.value : { [to.value]: value },
    };
  };
  let asked = 0;
  const look = soon(async () => {
    const turn = ++asked;
    draw(alert);
    if (!point.hidden && !point.value) {
      draw(sum, 'Say where to, and a preview appears here.');
      preview.set([]);
      return;
    }
    try {
      const answer = await post(['groups', group, 'offsets'], { ...question(), dry_run: true }, closed.signal);
      if (turn !== asked) return;
      const moved = answer.offsets.filter((row) => row.before !== row.after);
      const all = count(answer.offsets.length);
      draw(sum, `${plural(moved.length, 'partition')} of ${all} would change. Nothing has changed yet.`);
      preview.set(answer.offsets);
    } catch (error) {
      if (turn === asked && !closed.signal.aborted) {
        preview.set([]);
        draw(sum);
        draw(alert, problem(error));
      }
    }
  }, 150);

  const point = h('input', { hidden: true, step: 1, 'aria-label': 'Where', oninput: look });
  const to = select(TO, 'earliest', {
    autofocus: true,
    onchange: () => {
      point.hidden = to.value === 'earliest' || to.value === 'latest';
      // An empty number would be 0: the beginning.
      point.required = !point.hidden;
      point.type = to.value === 'timestamp_ms' ? 'datetime-local' : 'number';
      point.placeholder = to.value === 'shift' ? '-100' : '';
      look();
    },
  });
  const partition = h('select', { onchange: look });
  const choose = () => {
    const there = offsets.filter((row) => row.topic === topic.value).map((row) => row.partition);
    there.sort((a, b) => a - b);
    partition.replaceChildren(h('option', { value: '' }, 'All'),
      ...there.map((number) => h('option', { value: number }, number)));
    partition.disabled = !topic.value;
    look();
  };
  const names = [['', streams ? 'All input topics' : 'All topics'], ...topics.map((name) => [name, name])];
  const topic = select(names, topics.length === 1 ? topics[0] : '', { onchange: choose });

  choose();
  ask({
    title: `Reset the offsets of ${group}`, action: members.length === 0 && 'Reset', wide: true,
    fields: [
      members.length > 0 && h('p', null, h('b.bad', null, `${plural(members.length, 'member is', 'members are')} connected.`),
        ' Offsets can be reset only while none is: stop them first.'),
      streams && h('p', null, 'The application keeps its state: records that it reads again count twice in it.'),
      h('div.pair', null,
        field('Topic', topic), field('Partition', partition), field('Go to', h('span.pair', null, to, point))),
      alert, sum, h('div.preview', null, preview.element),
    ],
    submit: async () => {
      await post(['groups', group, 'offsets'], { ...question(), dry_run: false });
      done();
    },
  }).then(() => closed.abort());
}
