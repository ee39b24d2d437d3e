// A user's name and password, where the node wants them: over the page, so that nothing typed below is lost.

import { post } from './api.js';
import { ask, field } from './dialog.js';
import { h } from './dom.js';
import { isKnown, know } from './session.js';

let asking = null;

async function until() {
  while (!await isKnown()) {
    const user = h('input', { name: 'username', autocomplete: 'username', spellcheck: 'false', autofocus: true });
    const secret = h('input', { type: 'password', name: 'password', autocomplete: 'current-password' });
    await ask({
      title: 'Log in', action: 'Log in', firm: true,
      fields: [
        field('User', user, 'Leave this empty to log in with a bearer token.'),
        field('Password or token', secret),
      ],
      submit: async () => know(await post(['session'], user.value
        ? { user: user.value, password: secret.value } : { token: secret.value })),
    });
  }
}

/** Asks who this is until the node knows. */
export function signIn() {
  asking ??= until().finally(() => { asking = null; });
  return asking;
}
