// The users of SCRAM: the only ones that the cluster stores.

import { ApiError, put, remove } from './api.js';
import { ask, field, search } from './dialog.js';
import { draw, h } from './dom.js';
import { plural } from './format.js';
import { fresh } from './fresh.js';
import { canChangeCluster } from './live.js';
import { empty } from './notices.js';
import { link } from './router.js';
import { me } from './session.js';
import { table } from './table.js';

// Where nobody logs in, the node changes no user.
const mayChange = () => Boolean(me.user) && canChangeCluster();

export function users(actions, query, signal) {
  const alert = h('div');
  const found = h('span.hint', { role: 'status' });
  let all = null;
  const changes = (user) => (user.is_node ? h('span.hint', null, 'the nodes’ own user') : mayChange() && [
    h('button.quiet', { onclick: () => password(user.name, all, again) }, 'Change password'),
    h('button.quiet', { onclick: () => forget(user.name, again) }, 'Delete'),
  ]);
  const list = table({
    label: 'Users', signal, key: (user) => user.name, sort: { name: 'User' },
    empty: () => all && empty(all.length ? 'No user matches' : 'There are no SCRAM users'),
    columns: [
      {
        name: 'User', by: (user) => user.name,
        cell: (user) => h('a', { href: link(['security'], { principal: `User:${user.name}` }), title: `The ACLs of User:${user.name}` }, user.name),
      },
      { name: 'Mechanisms', class: 'roomy', cell: (user) => Object.keys(user.mechanisms).join(', ') },
      { name: 'Changes', width: '15rem', cell: changes },
    ],
  });
  const filter = () => {
    if (!all) return;
    const shown = all.filter((user) => user.name.toLowerCase().includes(text.value.trim().toLowerCase()));
    draw(found, plural(shown.length, 'user'), ' of SCRAM. Those of PLAIN, certificates, tokens and single sign-on are not stored here.');
    list.set(shown);
  };
  const text = search('Search users', { value: query.q ?? '', oninput: filter });
  const again = fresh(['users'], {
    signal, alert, every: 10_000, events: ['timeline'],
    show: (answer) => {
      all = answer.users;
      draw(actions, mayChange() && h('button.primary', { 'data-new': true, onclick: () => password(null, all, again) }, 'Create a user'));
      filter();
    },
  });
  return h('section', null, alert, h('div.toolbar', null, text, found), list.element);
}

function path(name) {
  if (!/^\.{0,2}$/.test(name)) return ['users', name];
  throw new ApiError('INVALID_REQUEST', `A browser cannot put the name '${name}' into an address. Use ottla configs for this user.`);
}

const own = (name) => name === me.user && h('div.notice.warn', null, h('span', null, 'This is your own user. If you logged in with its password, that session ends.'));

/** Asks for the password of `known`, or for a new user. */
function password(known, all, changed) {
  const name = h('input', {
    required: true, autofocus: true, spellcheck: 'false', autocomplete: 'off',
    oninput: () => name.setCustomValidity(all.some((user) => user.name === name.value.trim()) ? 'This user exists already.' : ''),
  });
  const secret = h('input', { type: 'password', required: true, autofocus: Boolean(known), autocomplete: 'new-password' });
  ask({
    title: known ? `Change the password of ${known}` : 'Create a user', action: known ? 'Change' : 'Create',
    fields: [
      own(known),
      !known && field('Name', name, 'ACLs call it User:NAME.'),
      field('Password', secret, known ? 'Clients with the old one fail at their next connection.' : 'It counts for SCRAM-SHA-256 and SCRAM-SHA-512.'),
    ],
    submit: async () => {
      await put(path(known ?? name.value.trim()), { password: secret.value });
      changed();
    },
  });
}

function forget(name, changed) {
  ask({
    title: `Delete ${name}`, action: 'Delete', danger: true, typed: name,
    fields: [own(name), h('p', null, 'Its ACLs and quotas stay, and so do its open connections. To lock the user out at once, delete the ACLs too.')],
    submit: async () => {
      await remove(path(name));
      changed();
    },
  });
}
