// This module interprets the fields of a schedule.

import {path} from './api.js';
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

// describeOutcome returns the label and the tone of a run.
export const describeOutcome = ({outcome}) =>
  outcomeLabels[outcome] ?? {label: outcome.replaceAll('_', ' '), tone: 'bad'};
