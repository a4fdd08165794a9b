// This module sends the browser to an identity provider, and takes the provider's answer when the
// browser returns.

import {request} from './api.js';
import {currentRoute} from './router.js';

// These keys are in sessionStorage, which belongs to one tab and survives its visit to the provider.
const routeKey = 'triagemq.sign-on.route';
const askWhoKey = 'triagemq.sign-on.ask-who';

// take removes and returns a stored value. Storage throws if the user has blocked it.
function take(key) {
  try {
    const value = sessionStorage.getItem(key);
    sessionStorage.removeItem(key);
    return value;
  } catch {
    return null;
  }
}

function keep(key, value) {
  try {
    sessionStorage.setItem(key, value);
  } catch {
    // The user returns to the overview instead.
  }
}

// askWhoNext makes the next sign-on ask who the user is. The provider's own session would otherwise
// sign the same person in again.
export const askWhoNext = () => keep(askWhoKey, 'yes');

// goToProvider starts a sign-on. If it is silent, the provider shows no page and returns at once.
export async function goToProvider(issuer, {silent} = {}) {
  const prompt = silent ? 'none' : take(askWhoKey) ? 'login' : '';
  const path = new URL('.', location.href).pathname;
  const {url} = await request('POST', 'sign-on', {body: {issuer, path, prompt}});
  keep(routeKey, currentRoute.value.text);
  if (silent) location.replace(url);
  else location.assign(url);
}

// takeProviderAnswer returns the provider's answer from the URL, or null if there is none. It puts
// the view at which the sign-on began in its place.
export function takeProviderAnswer() {
  const [, answer] = /^#sign-on&(.*)$/.exec(location.hash) ?? [];
  if (answer === undefined) return null;
  history.replaceState(null, '', '#/' + (take(routeKey) ?? ''));
  // replaceState does not fire this event.
  dispatchEvent(new HashChangeEvent('hashchange'));
  return Object.fromEntries(new URLSearchParams(answer));
}
