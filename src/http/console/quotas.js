// Client quotas, a row for each entity.

import { patch } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { bytes } from './format.js';
import { fresh } from './fresh.js';
import { canChange } from './live.js';
import { empty } from './notices.js';
import { table } from './table.js';

const perSecond = (value) => `${value}/s`;
// Kafka's key, its column, its unit, and how a value is written.
const KEYS = [
  ['producer_byte_rate', 'Produce', 'Bytes per second, on each broker.', (value) => perSecond(bytes(value))],
  ['consumer_byte_rate', 'Consume', 'Bytes per second, on each broker.', (value) => perSecond(bytes(value))],
  ['request_percentage', 'Request time', 'Percent of one thread.', (value) => `${value} %`],
  ['controller_mutation_rate', 'Partitions', 'Partitions created and deleted per second.', perSecond],
  ['connection_creation_rate', 'Connections', 'New connections per second.', perSecond],
];
const PARTS = { user: 'User', 'client-id': 'Client id', ip: 'IP address' };
const KINDS = [['user', 'A user'], ['client-id', 'A client id'], ['user client-id', 'A client id of a user'], ['ip', 'An IP address']];

const named = (entity) => Object.keys(PARTS).filter((part) => part in entity)
  .map((part) => (entity[part] === null ? `${PARTS[part]} (default)` : `${PARTS[part]} ${JSON.stringify(entity[part])}`)).join(', ');
const suits = (key, parts) => (key === 'connection_creation_rate') === parts.includes('ip');

export function quotas(actions, query, signal) {
  const alert = h('div');
  let isKnown = false;
  const list = table({
    label: 'Quotas', signal, key: (quota) => named(quota.entity), open: (quota) => edit(quota, again), sort: { name: 'Entity' },
    empty: () => isKnown && empty('There are no quotas', h('p', null, 'Each client may use as much as it can get.')),
    columns: [
      { name: 'Entity', by: (quota) => named(quota.entity), cell: (quota) => named(quota.entity) },
      ...KEYS.map(([key, name, , written], at) => ({
        name, class: at < 2 ? 'number' : 'number roomy', width: at < 2 ? '6.5rem' : '8rem', by: (quota) => quota.values[key] ?? Infinity,
        cell: ({ values }) => (key in values ? h('span', { title: `${key}=${values[key]}` }, written(values[key])) : '–'),
      })),
    ],
  });
  const again = fresh(['quotas'], {
    signal, alert, every: 10_000, events: ['timeline'],
    show: (answer) => {
      isKnown = true;
      draw(actions, canChange() && h('button.primary', { 'data-new': true, onclick: () => edit({ values: {} }, again) }, 'Set a quota'));
      list.set(answer.quotas);
    },
  });
  return h('section', null, alert, list.element);
}

/** Without `entity` it asks for one. */
function edit({ entity, values }, changed) {
  const labelled = (label, hint, attributes) => {
    const input = h('input', { spellcheck: 'false', autocomplete: 'off', disabled: !canChange(), ...attributes });
    return { input, element: field(label, input, hint) };
  };
  const names = new Map(Object.entries(PARTS).map(([part, label]) =>
    [part, labelled(label, 'Leave this empty for the default: each one that has no quota of its own.')]));
  const numbers = new Map(KEYS.map(([key, , unit]) => [key, labelled(key, unit, { type: 'number', step: 'any', min: 0, value: values[key] })]));
  const parts = () => (entity ? Object.keys(entity) : kind.value.split(' '));
  const follow = () => {
    names.forEach(({ element }, part) => { element.hidden = Boolean(entity) || !parts().includes(part); });
    numbers.forEach(({ element }, key) => { element.hidden = !suits(key, parts()); });
  };
  const kind = select(KINDS, 'user', { onchange: follow });
  follow();
  ask({
    title: entity ? named(entity) : 'Set a quota', action: canChange() && 'Save',
    fields: [
      !entity && field('For', kind), ...[...names.values(), ...numbers.values()].map(({ element }) => element),
      entity && h('p.hint', null, 'Empty a field to delete its quota.'),
    ],
    submit: async () => {
      const typed = [...numbers].filter(([key]) => suits(key, parts())).map(([key, { input }]) => [key, input.value]);
      await patch(['quotas'], {
        entity: entity ?? Object.fromEntries(parts().map((part) => [part, names.get(part).input.value.trim() || null])),
        set: Object.fromEntries(typed.filter(([, value]) => value !== '').map(([key, value]) => [key, Number(value)])),
        delete: typed.filter(([key, value]) => value === '' && key in values).map(([key]) => key),
      });
      changed();
    },
  });
}
