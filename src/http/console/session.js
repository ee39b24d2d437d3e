// Who uses the console. Where access is not restricted, that is nobody in particular, who may do everything.

import { get, remove } from './api.js';

/** `user` is null where nobody signs in. */
export const me = { user: null, may_change: true, may_change_resources: true, may_describe_cluster: true };

/** False for the pages about the whole cluster, if the user may not describe it. */
export const mayOpen = (section) => me.may_describe_cluster || !['cluster', 'mirrors', 'security', 'timeline'].includes(section);

export function know(session) {
  Object.assign(me, session);
}

/** Asks the node who this is. False if it wants to know first. */
export async function isKnown() {
  try {
    know(await get(['session']));
    return true;
  } catch (error) {
    // A node that does not answer says so elsewhere.
    return error.status !== 401;
  }
}

export async function leave() {
  await remove(['session']);
  location.reload();
}
