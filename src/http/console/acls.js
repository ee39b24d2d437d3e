// The ACLs: their list, new ones, and why somebody may do something or not.

import { get, post, remove } from './api.js';
import { ask, field, search, select } from './dialog.js';
import { draw, h } from './dom.js';
import { plural } from './format.js';
import { fresh } from './fresh.js';
import { canChangeCluster } from './live.js';
import { badge, copy, empty } from './notices.js';
import { keep, link } from './router.js';
import { me } from './session.js';
import { table } from './table.js';

const CLUSTER = 'kafka-cluster';
const TYPES = ['Topic', 'Group', 'Cluster', 'TransactionalId', 'DelegationToken', 'User'];

const input = (attributes) => h('input', { spellcheck: 'false', autocomplete: 'off', required: true, ...attributes });
const options = (names) => names.map((name) => [name, name]);
const permission = (acl) => badge(acl.permission, acl.permission === 'Deny' ? 'bad' : 'good');
const words = (acl) => Object.values(acl).join(' ');

export function acls(actions, query, signal) {
  if (me.user === null) {
    return empty('This node has no authorizer', h('p', null, 'To enforce ACLs, set authorizer.class.name on every node.'));
  }
  const alert = h('div');
  const found = h('span.hint', { role: 'status' });
  let all = null;
  const column = (name, key, more) => ({
    name, by: (acl) => acl[key], cell: (acl) => h('span', { title: acl[key] }, acl[key]), ...more,
  });
  const list = table({
    label: 'ACLs', signal, key: (acl) => JSON.stringify(acl), open: (acl) => detail(acl, again), sort: { name: 'Principal' },
    empty: () => all && nothing(all),
    columns: [
      column('Principal', 'principal'),
      column('Operation', 'operation', { cell: (acl) => h('span', { title: acl.operation }, permission(acl), ' ', acl.operation) }),
      column('Type', 'resource_type', { class: 'roomy', width: '8.5rem' }),
      column('Name', 'name', { cell: (acl) => h('span', { title: acl.name }, acl.pattern_type === 'Prefixed' && [badge('prefix', 'ink'), ' '], acl.name) }),
      column('Host', 'host', { class: 'mono roomy', width: '8rem' }),
    ],
  });
  const filter = () => {
    if (!all) return;
    const wanted = text.value.toLowerCase().split(/\s+/);
    const shown = all.acls.filter((acl) => (!query.principal || acl.principal === query.principal)
      && wanted.every((word) => words(acl).toLowerCase().includes(word)));
    draw(found, plural(shown.length, 'ACL'), query.principal && [` of ${query.principal} (`, h('a', { href: link(['security']) }, 'show all'), ')'],
      all.hidden > 0 && `; ${all.hidden} more on what you may not describe`);
    list.set(shown);
  };
  const text = search('Search ACLs', { value: query.q ?? '', oninput: () => { keep({ q: text.value }); filter(); } });
  const again = fresh(['acls'], {
    signal, alert, every: 10_000, events: ['timeline'],
    show: (answer) => {
      all = answer;
      draw(actions, h('button', { onclick: () => explain(all.operations) }, 'Explain'),
        canChangeCluster() && h('button.primary', { 'data-new': true, onclick: () => add(all.operations, again) }, 'Add ACLs'));
      filter();
    },
  });
  return h('section', null, alert, h('div.toolbar', null, text, found), list.element);
}

function nothing({ acls: shown, hidden }) {
  if (shown.length || hidden) return empty('No ACL matches');
  return empty('There are no ACLs',
    h('p', null, 'Only super users may do anything, unless allow.everyone.if.no.acl.found is true.'));
}

/** The inputs that name a resource. `changed(type)` is called now and at each change of its type. */
function resource(changed) {
  const name = input();
  const follow = () => {
    name.disabled = type.value === 'Cluster';
    changed(type.value);
  };
  const type = select(options(TYPES), 'Topic', { onchange: follow });
  follow();
  return { type, name, read: () => ({ resource_type: type.value, name: name.disabled ? CLUSTER : name.value.trim() }) };
}

function add(operations, added) {
  const principal = input({ value: 'User:', autofocus: true });
  const allow = select(options(['Allow', 'Deny']));
  const pattern = select(options(['Literal', 'Prefixed']));
  const host = input({ value: '*' });
  const boxes = h('div.choices');
  const { type, name, read } = resource((chosen) => {
    pattern.disabled = chosen === 'Cluster';
    boxes.replaceChildren(...[...operations[chosen], 'All'].map((value) =>
      h('label.check', null, h('input', { type: 'checkbox', value }), value)));
  });
  ask({
    title: 'Add ACLs', action: 'Add',
    fields: [
      field('Principal', principal, 'User:* stands for everybody.'),
      h('div.pair', null, field('Permission', allow), field('Host', host, 'An IP address, a CIDR range, or * for any.')),
      h('div.pair', null, field('Resource type', type), field('Pattern', pattern)),
      field('Name', name, 'The literal name * stands for all. With allow.everyone.if.no.acl.found, the first ACL on a name locks everybody else out.'),
      h('fieldset', null, h('legend', null, 'Operations'), boxes),
    ],
    submit: async () => {
      const shared = {
        ...read(), principal: principal.value.trim(), permission: allow.value, host: host.value,
        pattern_type: pattern.disabled ? 'Literal' : pattern.value,
      };
      await post(['acls'], { acls: [...boxes.querySelectorAll(':checked')].map((box) => ({ ...shared, operation: box.value })) });
      added();
    },
  });
}

function detail(acl, deleted) {
  const rows = [
    ['Principal', acl.principal], ['Permission', permission(acl)], ['Operation', acl.operation],
    [acl.resource_type, acl.name], ['Pattern', acl.pattern_type], ['Host', acl.host],
  ];
  ask({
    title: 'ACL', action: canChangeCluster() && 'Delete', danger: true, leave: 'Close',
    fields: [h('dl.keys', { tabindex: -1, autofocus: true }, rows.map(([term, value]) => [h('dt', null, term), h('dd', null, value)]))],
    submit: async () => {
      await remove(['acls'], acl);
      deleted();
    },
  });
}

function explain(operations) {
  const principal = input({ value: 'User:', autofocus: true });
  const host = input({ required: false });
  const operation = h('select');
  const said = h('div', { role: 'status' });
  const { type, name, read } = resource((chosen) =>
    operation.replaceChildren(...['All', ...operations[chosen]].map((value) => h('option', { value }, value))));
  ask({
    title: 'Explain', action: 'Explain', stays: true, wide: true,
    fields: [
      h('div.pair', null, field('Principal', principal), field('Host', host, 'The client’s IP address, if it matters.')),
      h('div.pair', null, field('Resource type', type), field('Name', name), field('Operation', operation)),
      said,
    ],
    submit: async () => {
      draw(said);
      const question = { ...read(), principal: principal.value.trim(), operation: operation.value, host: host.value.trim() };
      draw(said, (await get(['acls', 'explanation'], question)).decisions.map(decision));
    },
  });
}

/** An indented line is a command. */
function decision({ is_allowed: isAllowed, text }) {
  return h('div.notice', { class: isAllowed ? 'good' : 'warn' }, text.split('\n').map((line) => (line.startsWith(' ')
    ? h('div.command', null, h('code', { tabindex: 0 }, line.trim()), copy(line.trim()))
    : h('p', null, h('span', null, line)))));
}
