// This module interprets the fields of a schedule.

import {path} from './api.js';
import {pluralize} from './format.js';
import {routeURL} from './router.js';

export const scheduleID = s => s.vhost + '\n' + s.name;
export const schedulePath = s => path`schedules/${s.vhost}/${s.name}`;
export const scheduleURL = s => routeURL(['schedules', s.vhost, s.name]);

// outcomeLabels maps the outcomes of a run that are not failures to a label and a tone.
const outcomeLabels = {
  published: {label: 'published', tone: 'good'},
  duplicate: {label: 'duplicate', tone: ''},
  skipped: {label: 'skipped', tone: 'warning'},
};

const failureAdvice = {
  unroutable: 'Check the routing key and the bindings, or create the queue.',
  exchange_missing: 'Create the exchange, or edit the schedule.',
  queue_full: 'Check that the queue’s workers are running.',
  quota_exceeded: 'Drain the queues of the virtual host, or raise its quota.',
  permission_lost: 'Restore the owner’s permission, or give the schedule to another user.',
  user_deleted: 'An administrator can give the schedule to another user.',
};

// describeOutcome returns the label and the tone of a run. A failure also has advice.
export const describeOutcome = ({outcome}) =>
  outcomeLabels[outcome] ?? {
    label: outcome.replaceAll('_', ' '),
    tone: 'bad',
    advice: failureAdvice[outcome],
  };

// isFailing reports whether the last run failed. A paused schedule needs no attention.
export const isFailing = s =>
  !s.paused && s.last_run !== null && describeOutcome(s.last_run).tone === 'bad';

export const needsAttention = s => isFailing(s) || s.overdue;

// summarizeSchedules counts the schedules that need attention. It returns '' if there are none.
export function summarizeSchedules(schedules) {
  const are = (n, state) => n && `${pluralize(n, 'schedule is', 'schedules are')} ${state}.`;
  return [
    are(schedules.filter(isFailing).length, 'failing'),
    are(schedules.filter(s => s.overdue).length, 'overdue'),
  ]
    .filter(Boolean)
    .join(' ');
}
