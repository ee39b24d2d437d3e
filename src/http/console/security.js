// Who may connect and do what: ACLs, users, quotas and the audit log, each with an address of its own.

import { acls } from './acls.js';
import { audit } from './audit.js';
import { h } from './dom.js';
import { quotas } from './quotas.js';
import { link } from './router.js';
import { me } from './session.js';
import { users } from './users.js';

const TABS = new Map([['', ['ACLs', acls]], ['users', ['Users', users]], ['quotas', ['Quotas', quotas]], ['audit', ['Audit log', audit]]]);

export function show(main, { path: [, wanted], query }, signal) {
  const shown = [...TABS].filter(([at]) => me.may_describe_cluster || at === 'audit');
  const [tab] = shown.find(([at]) => at === wanted) ?? shown[0];
  const actions = h('div.actions');
  main.append(
    h('div.head', null, h('h1', null, 'Security'), actions),
    h('nav.tabs', { 'aria-label': 'Security' }, shown.map(([at, [text]]) =>
      h('a', { href: link(['security', at].filter(Boolean)), 'aria-current': at === tab ? 'page' : null }, text))),
    TABS.get(tab)[1](actions, query, signal));
}
