// What the user may do, so that no button leads to a refusal. The node decides; this only looks ahead.

import {delayedIn} from './address.js';
import {path} from './ask.js';
import {useLive} from './live.js';
import {who} from './session.js';

// useRights returns may(right, name): whether the user may configure, write or read that queue or exchange of the virtual host; without a name, any at all. Until that is known, it is so.
export function useRights(vhost) {
  const {data} = useLive(who.value ? path`users/${who.value.name}/permissions` : null, {}, {every: 60_000});
  const may = (right, name) => !data || data.some(p => (vhost === undefined || p.vhost === vhost) && fits(p[right], name));
  return (right, name) => name?.startsWith(delayedIn) ? may('configure', name.slice(delayedIn.length)) : may(right, name);
}

function fits(pattern, name) {
  if (name === undefined || pattern === '') return pattern !== '' && pattern !== '^$';
  try {
    return new RegExp(pattern).test(name);
  } catch {
    return true; // it is written for another engine
  }
}

// mayMove tells whether messages of a queue may be sent elsewhere: that takes the default exchange.
export const mayMove = (may, queue) => may('read', queue) && may('write', 'amq.default');
