// Who uses the console. Where access is not restricted, that is nobody in particular, who may do everything.

import { get, remove } from './api.js';

/** `user` is null where nobody signs in, and undefined until the node has said so. */
export const me = { user: undefined, may_change: true, may_change_resources: true, may_describe_cluster: true, may_read_audit_log: true };

/** False for the pages about the whole cluster, if the user may not describe it. */
export const mayOpen = (section) => me.may_describe_cluster || (section === 'security' && me.may_read_audit_log)
  || !['cluster', 'mirrors', 'security', 'timeline'].includes(section);

/** Asks the node who this is. False if it wants to know first. */
export async function isKnown() {
  try {
    Object.assign(me, await get(['session']));
    return true;
  } catch (error) {
    // A node that does not answer says so elsewhere.
    return error.status !== 401;
  }
}

// All tabs share the cookies, so each has to show the user that it acts as. And behind a load balancer, another tab's streams
// may come from a node that does not hear of a logout.
const tabs = new BroadcastChannel('session');
tabs.onmessage = ({ data: user }) => user === me.user || location.reload();

export function loggedIn(session) {
  tabs.postMessage(session.user);
  if (me.user && me.user !== session.user) location.reload();
}

export async function leave() {
  await remove(['session']);
  tabs.postMessage(null);
  location.reload();
}
