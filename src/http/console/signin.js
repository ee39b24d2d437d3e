// Who this is, where the node wants to know: by single sign-on, or by a password. It asks over the page, so that
// nothing typed below is lost.

import { ApiError, get, post } from './api.js';
import { ask, field } from './dialog.js';
import { draw, h } from './dom.js';
import { problem } from './notices.js';
import { isKnown, loggedIn, me } from './session.js';

const HERE = location.origin + location.pathname;
const PLACE = 'place-before-login';
const FORGOTTEN = 'The login succeeded, but the next request had no session. Allow cookies; behind a load balancer, '
  + 'a password needs sticky sessions.';

let asking = null;

/** The provider's response, if the browser has just come back with one. It is taken out of the address and the history. */
function response() {
  const query = Object.fromEntries(new URLSearchParams(location.search));
  if (!('code' in query || 'error' in query)) return null;
  history.replaceState(null, '', HERE + (sessionStorage.getItem(PLACE) ?? ''));
  return { state: '', ...query, redirect_uri: HERE };
}

function singleSignOn(issuer, failure) {
  const refused = h('div', null, problem(failure));
  const begin = async ({ currentTarget: button }) => {
    button.disabled = true;
    draw(refused);
    try {
      const { url } = await post(['session', 'oidc'], { redirect_uri: HERE });
      sessionStorage.setItem(PLACE, location.hash);
      location.assign(url);
    } catch (error) {
      draw(refused, problem(error));
    }
    button.disabled = false;
  };
  return [
    h('button.primary', { type: 'button', autofocus: true, title: issuer, onclick: begin }, 'Log in with single sign-on'),
    refused, h('p.hint', null, 'Or with a password:'),
  ];
}

async function until(callback) {
  let failure = callback && await post(['session', 'oidc', 'callback'], callback).then(loggedIn, (error) => error);
  // A login that has failed is shown, whatever the node says then.
  while (!await isKnown() || (failure && me.user === undefined)) {
    const { issuer } = await get(['session', 'oidc']).catch(() => ({}));
    const user = h('input', { name: 'username', autocomplete: 'username', spellcheck: 'false', autofocus: !issuer });
    const secret = h('input', { type: 'password', name: 'password', autocomplete: 'current-password' });
    await ask({
      title: 'Log in', action: 'Log in', firm: true,
      fields: [
        ...issuer ? singleSignOn(issuer, failure) : [problem(failure)],
        field('User', user, 'Leave this empty to log in with a bearer token.'),
        field('Password or token', secret),
      ],
      submit: async () => {
        loggedIn(await post(['session'], user.value ? { user: user.value, password: secret.value } : { token: secret.value }));
        if (!await isKnown()) throw new ApiError('NOT_SIGNED_IN', FORGOTTEN);
      },
    });
    failure = null;
  }
}

/** Asks who this is until the node knows. */
export function signIn() {
  asking ??= until(response()).finally(() => { asking = null; });
  return asking;
}
