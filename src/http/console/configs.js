// Configuration with where each value comes from; what can be changed is changed in place.

import { patch } from './api.js';
import { ask, field, search, select } from './dialog.js';
import { draw, h } from './dom.js';
import { meaning, plural } from './format.js';
import { canChange } from './live.js';
import { badge, empty } from './notices.js';
import { me } from './session.js';
import { table } from './table.js';

const SOURCES = {
  topic: 'set for the topic',
  broker: 'set for the broker',
  broker_default: 'set for all brokers',
  file: 'properties file',
  default: 'default',
  none: 'not set for all',
};

/**
 * `whose()` tells what is shown: `{path, own, start}`, the path for changes, the source of what is set there, and
 * why some keys are only read at a start. `changed()` is called after a change.
 */
export function configs({ signal, whose, changed }) {
  let all = [];
  const found = h('span.hint', { role: 'status' });
  const list = table({
    label: 'Configuration', signal, key: (row) => row.name, open: (row) => edit(row, whose(), changed),
    empty: () => all.length > 0 && empty('No setting matches'),
    columns: [
      { name: 'Name', class: 'mono', by: (row) => row.name, cell: (row) => row.name },
      { name: 'Value', class: 'mono', live: true, cell: (row) => h('span', { title: row.value }, value(row)) },
      { name: 'Source', class: 'roomy', width: '13rem', by: (row) => SOURCES[row.source], cell: source },
      {
        name: 'What it does', class: 'wide',
        cell: ({ documentation: text }) => h('span.hint', { title: text }, text),
      },
    ],
  });
  const isSet = (row) => row.source !== 'default' && row.source !== 'none';
  const filter = () => {
    const wanted = text.value.trim().toLowerCase();
    const shown = all.filter((row) => (!set.checked || isSet(row)) && (!free.checked || !row.read_only)
      && [row.name, row.value, row.documentation].join(' ').toLowerCase().includes(wanted));
    draw(found, plural(shown.length, 'setting'));
    list.set(shown);
  };
  const text = search('Search configuration', { oninput: filter });
  const set = h('input', { type: 'checkbox', onchange: filter });
  const free = h('input', { type: 'checkbox', onchange: filter });
  const changeable = h('label.check', { hidden: true }, free, 'Only what can be changed now');
  return {
    element: h('section', null,
      h('div.toolbar', null, text, h('label.check', null, set, 'Only what is set'), changeable, found), list.element),
    set(rows) {
      // What was set by somebody comes first.
      all = [...rows].sort((a, b) => isSet(b) - isSet(a) || a.name.localeCompare(b.name));
      changeable.hidden = !rows.some((row) => row.read_only);
      filter();
    },
  };
}

function source({ source: from, read_only: isReadOnly }) {
  const text = from === 'default' || from === 'none' ? h('span.hint', null, SOURCES[from]) : badge(SOURCES[from] ?? from, 'ink');
  return [text, isReadOnly && h('small', { title: 'Brokers read this key only when they start' }, ' read-only')];
}

function value(row) {
  if (row.sensitive) return '(secret)';
  const means = meaning(row.name, row.value);
  return [row.value ?? '–', means && h('span.hint', null, ` ${means}`)];
}

function edit(row, { path, own, start }, changed) {
  const about = row.documentation && h('p', null, row.documentation);
  const why = row.read_only ? start : !canChange() && (me.may_change_resources
    ? 'This node lets nothing be changed in its console (ottla.http.read.only).'
    : 'That requires the permission AlterConfigs.');
  if (why) {
    ask({ title: row.name, fields: [about, h('p', null, 'Now: ', h('code', null, value(row))), h('p.hint', null, why)] });
    return;
  }
  const input = row.type === 'boolean'
    ? select([['true', 'true'], ['false', 'false']], row.value, { autofocus: true })
    : h('input', { value: row.value ?? '', autofocus: true, spellcheck: 'false', autocomplete: 'off' });
  const reset = h('input', { type: 'checkbox', onchange: () => { input.disabled = reset.checked; } });
  ask({
    title: row.name, action: 'Save',
    fields: [
      about,
      field('Value', input, `Now: ${SOURCES[row.source] ?? row.source}`),
      row.source === own && h('label.check', null, reset, 'Back to what it is without this setting'),
    ],
    submit: async () => {
      const change = reset.checked ? { delete: [row.name] } : { set: { [row.name]: input.value } };
      await patch(path, { set: {}, delete: [], ...change });
      changed();
    },
  });
}
