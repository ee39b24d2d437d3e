// Client quotas, a row for each entity.

import { ApiError, patch } from './api.js';
import { ask, field, select } from './dialog.js';
import { draw, h } from './dom.js';
import { bytes } from './format.js';
import { fresh } from './fresh.js';
import { canChange } from './live.js';
import { empty } from './notices.js';
import { table } from './table.js';

// Kafka's key, its unit, and how the list writes a value.
const KEYS = [
  ['producer_byte_rate', 'Bytes per second, on each broker.', (value) => `produce ${bytes(value)}/s`],
  ['consumer_byte_rate', 'Bytes per second, on each broker.', (value) => `consume ${bytes(value)}/s`],
  ['request_percentage', 'Percent of one thread.', (value) => `request time ${value} %`],
  ['controller_mutation_rate', 'Partitions created and deleted per second.', (value) => `${value} partitions/s`],
  ['connection_creation_rate', 'New connections per second.', (value) => `${value} connections/s`],
];
const PARTS = { user: 'User', 'client-id': 'Client id', ip: 'IP address' };
const KINDS = [['user', 'A user'], ['client-id', 'A client id'], ['user client-id', 'A client id of a user'], ['ip', 'An IP address']];

const named = (entity) => Object.keys(PARTS).filter((part) => part in entity)
  .map((part) => (entity[part] === null ? `${PARTS[part]} (default)` : `${PARTS[part]} ${JSON.stringify(entity[part])}`)).join(', ');
const listed = (values) => KEYS.filter(([key]) => key in values).map(([key, , written]) => written(values[key])).join(', ');
const titled = (text) => h('span', { title: text }, text);
const suits = (key, parts) => (key === 'connection_creation_rate') === parts.includes('ip');

export function quotas(actions, query, signal) {
  const alert = h('div');
  let isKnown = false;
  const list = table({
    label: 'Quotas', signal, key: (quota) => named(quota.entity), open: (quota) => edit(quota, again), sort: { name: 'Entity' },
    empty: () => isKnown && empty('There are no quotas', h('p', null, 'Each client may use as much as it can get.')),
    columns: [
      { name: 'Entity', by: (quota) => named(quota.entity), cell: (quota) => titled(named(quota.entity)) },
      { name: 'Quotas', cell: (quota) => titled(listed(quota.values)) },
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
  const numbers = new Map(KEYS.map(([key, unit]) => [key, labelled(key, unit, { type: 'number', step: 'any', min: 0, value: values[key] })]));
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
      if (!entity && typed.every(([, value]) => value === '')) throw new ApiError('INVALID_REQUEST', 'Fill in at least one quota.');
      await patch(['quotas'], {
        entity: entity ?? Object.fromEntries(parts().map((part) => [part, names.get(part).input.value.trim() || null])),
        set: Object.fromEntries(typed.filter(([, value]) => value !== '').map(([key, value]) => [key, Number(value)])),
        delete: typed.filter(([key, value]) => value === '' && key in values).map(([key]) => key),
      });
      changed();
    },
  });
}
