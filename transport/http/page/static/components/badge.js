// These components show a state as a colored label.

import {html} from '../vendor/preact.js';

// jobStates explains the five states of a job, in the order in which the UI lists them.
export const jobStates = {
  ready: 'Waiting for a consumer',
  unacked: 'Delivered and not yet acknowledged',
  retrying: 'Failed or snoozed, and waiting for the next attempt',
  scheduled: 'Not yet attempted and waiting until it is due',
  dead: 'Failed permanently and waiting for a person',
};

// StateBadge shows one of the five job states. Its children, if any, replace the state's name.
export const StateBadge = ({state, children}) =>
  html`<span class="badge ${state}" title=${jobStates[state]}>${children ?? state}</span>`;

// Badge shows any other status. tone is "good", "warning" or "bad", or undefined for a neutral one.
export const Badge = ({tone = '', children}) => html`<span class="badge ${tone}">${children}</span>`;
