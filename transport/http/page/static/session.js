// This module manages the user's session. The session itself is a cookie that scripts cannot read.
// The module keeps only a ticket, which is valid for a few minutes and signs the user in at another
// node.

import {get, request, sessionsStarted, signedOut} from './api.js';
import {askWhoNext, goToProvider} from './sign_on.js';
import {store} from './store.js';
import {toSentence} from './format.js';

// currentUser is undefined until the node has responded, null if nobody is signed in, and otherwise
// {name, tags, cluster_name, node, ticket, is_internal_user}. After single sign-on, it has an issuer.
export const currentUser = store(undefined);

// signOutWarning is shown on the sign-in form if the browser has dropped its session but the
// cluster could not end it.
export const signOutWarning = store('');

// signOnFailure is shown on the sign-in form if single sign-on has failed.
export const signOnFailure = store('');

// awaitsSignOn is true while an open dialog waits for its user to sign in again in another tab.
export const awaitsSignOn = store(false);

const renewIntervalMs = 5 * 60_000;
const renewIntervalMinMs = 2_000;
const resumeRetryMs = 2_000;
const hiddenLimitMs = 12 * 60 * 60_000;
// The cookie may expire a little early, because its expiry is rounded to seconds.
const expiryMarginMs = 2_000;

// If a user was signed in before, the page's caches still hold their data.
let hadPreviousUser = false;
// endsAt is when the session ends, by this browser's clock.
let endsAt = 0;
let lastVisibleAt = Date.now();
let renewTimer = 0;
let isLeavingForProvider = false;

signedOut.subscribe(handleEndedSession);

// handleEndedSession shows the sign-in form. If the session has only outlived its token, it first
// asks the provider for a new one, which brings the user back to the same view.
function handleEndedSession() {
  const issuer = currentUser.value?.issuer;
  if (!issuer || Date.now() < endsAt - expiryMarginMs) showSignIn();
  else if (document.querySelector('dialog[open]')) awaitsSignOn.value = true;
  else if (!isLeavingForProvider) {
    isLeavingForProvider = true;
    goToProvider(issuer, {silent: true}).catch(failure => {
      isLeavingForProvider = false;
      showSignIn(`Your session has expired. ${toSentence(failure.message)}`);
    });
  }
}

function showSignIn(reason = signOnFailure.value) {
  hadPreviousUser ||= Boolean(currentUser.value);
  signOnFailure.value = reason;
  awaitsSignOn.value = false;
  currentUser.value = null;
}

export const abandonExpiredSession = () => showSignIn();

async function createSession(body, url = 'session') {
  const sentAt = Date.now();
  const user = await request('POST', url, {body});
  if (awaitsSignOn.value && user.name !== currentUser.value.name) return location.reload();
  sessionsStarted.value++;
  endsAt = sentAt + user.ends_in;
  awaitsSignOn.value = false;
  signOnFailure.value = '';
  currentUser.value = user;
  scheduleRenewal();
}

// scheduleRenewal tries more often as the end approaches, because only the node that finished a
// sign-on can get a new token, and a load balancer may choose another one.
function scheduleRenewal() {
  const delayMs = currentUser.value?.issuer
    ? Math.min(Math.max((endsAt - Date.now()) / 3, renewIntervalMinMs), renewIntervalMs)
    : renewIntervalMs;
  clearTimeout(renewTimer);
  renewTimer = setTimeout(renew, delayMs);
}

// renew extends the session. One with a password expires twelve hours after its last renewal, so a
// hidden page does not renew it. One with a token is renewed for that long instead.
async function renew() {
  if (!currentUser.value || awaitsSignOn.value) return;
  const isVisible = document.visibilityState === 'visible';
  if (isVisible) lastVisibleAt = Date.now();
  const isRecent = currentUser.value.issuer && Date.now() - lastVisibleAt < hiddenLimitMs;
  if (isVisible || isRecent) await createSession({refresh: true}).catch(handleRefusal);
  scheduleRenewal();
}

function handleRefusal(failure) {
  // The module api.js has already reported a session that has ended.
  if (failure.status !== 401 || failure.message === 'Login failed') return;
  showSignIn(currentUser.value?.issuer ? toSentence(failure.message) : '');
}

// resumeSession renews the session of the cookie, or continues the session of a ticket from another
// node.
export async function resumeSession(ticket) {
  try {
    await createSession(ticket ? {ticket} : {});
  } catch (failure) {
    if (failure.status === 401) handleRefusal(failure);
    // Retry, because the node is busy or starting.
    else if (!currentUser.value)
      setTimeout(() => currentUser.value || resumeSession(ticket), resumeRetryMs);
  }
}

// finishSignOn starts a session with a provider's answer.
export async function finishSignOn(answer) {
  try {
    await createSession(answer, 'sign-on/finish');
  } catch (failure) {
    signOnFailure.value = toSentence(failure.message);
    // The user may have chosen the wrong account.
    if (failure.status === 401 && answer.code) askWhoNext();
    // The browser may have a session anyway, for example after the Back button.
    await resumeSession();
  }
}

export async function signIn(user, password) {
  if (!hadPreviousUser) return createSession({user, password});
  await request('POST', 'session', {body: {user, password}});
  location.reload();
  // Never resolve, so that nothing is rendered before the reload.
  return new Promise(() => {});
}

export async function signOut() {
  if (currentUser.value?.issuer) askWhoNext();
  // From now on, a refused request does not mean that the token has expired.
  endsAt = Infinity;
  try {
    await request('DELETE', 'session');
  } catch (failure) {
    if (failure.status !== 401) return signOutFailed(failure);
  }
  history.replaceState(null, '', '#/');
  // Reloading discards all of this user's data.
  location.reload();
}

// signOutFailed finds out whether the node cleared the cookie although it returned an error. A node
// without a leader does. An overloaded or unreachable node does not.
async function signOutFailed(failure) {
  const cause = toSentence(failure.message);
  signOutWarning.value = `You are signed out in this browser. ${cause}`;
  if (
    await get('whoami').then(
      () => false,
      error => error.status === 401,
    )
  ) {
    history.replaceState(null, '', '#/');
    return;
  }
  signOutWarning.value = '';
  throw new Error(`Sign-out failed, so you may still be signed in. ${cause}`);
}

export const hasTag = (...tags) =>
  (currentUser.value?.tags ?? []).some(tag => tag === 'administrator' || tags.includes(tag));

// isStoredUser is false for a person whose token carries its own rights. Such a person can own no
// schedules or access keys. Older nodes omit the field.
export const isStoredUser = () => currentUser.value?.is_internal_user !== false;
