// This component shows the number of jobs in each of the five states.

import {html} from '../vendor/preact.js';
import {isParking} from '../queue_fields.js';
import {formatCount} from '../format.js';
import {jobStates} from './badge.js';

// countFields maps each state to the field of a queue that counts it.
export const countFields = {
  ready: 'messages_ready',
  unacked: 'messages_unacknowledged',
  retrying: 'messages_retrying',
  scheduled: 'messages_scheduled',
  dead: 'messages_dead',
};

// countsOf returns the jobs of a queue by state. The API's messages_ready also counts dead letters,
// deleted messages and the contents of a delay queue or a stream, which no consumer is meant to
// take.
export function countsOf(q) {
  const stored = q.messages_dead_stored;
  return {
    ...Object.fromEntries(Object.entries(countFields).map(([state, field]) => [state, q[field]])),
    ready: isParking(q) || q.stream ? 0 : Math.max(q.messages_ready - stored, 0),
    limited: q.messages_limited,
    dead: Math.max(q.messages_dead, stored),
  };
}

// JobCounts shows a placeholder while counts is undefined. urlOf returns the link for a state.
export const JobCounts = ({counts, urlOf, onSelect, label}) => html`
  <ul class="job-counts" aria-label=${label}>
    ${Object.entries(jobStates).map(
      ([state, meaning]) => html`
        <li key=${state} class="${state} ${counts?.[state] ? '' : 'zero'}">
          <a class="card" href=${urlOf(state)} title=${meaning} onClick=${onSelect}>
            <span>${state}</span> <b>${counts ? formatCount(counts[state]) : '–'}</b>
            ${state === 'ready' &&
            counts?.limited > 0 &&
            html` <small>${counts.limited < counts.ready ? formatCount(counts.limited) : 'all'} limited</small>`}
          </a>
        </li>
      `,
    )}
  </ul>
`;
