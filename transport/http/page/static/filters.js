// This module defines the message filters. They have the same names in the UI's URLs and in the
// API.

import {allowsEmpty} from './api.js';
import {currentRoute} from './router.js';
import {formatDuration, formatTime, pluralize, reasonLabels} from './format.js';

// Each filter is {name, label, hint, parse, format}. parse converts user input to a value, and
// format displays a value. A filter without a hint is not offered, but can appear in a URL.
export const filters = [
  {name: 'body', label: 'Body contains', hint: 'text'},
  {name: 'header', label: 'Header', hint: 'customer=17', parse: parseHeader},
  {name: 'since', label: 'Newer than', hint: '2 h or 12:00', parse: parseTime, format: formatTime},
  {
    name: 'until',
    label: 'Older than',
    hint: '10 min or 12:00',
    parse: parseTime,
    format: formatTime,
  },
  {name: 'max_age', label: 'Newer than', format: formatDuration},
  {name: 'min_age', label: 'Older than', format: formatDuration},
  {name: 'message_id', label: 'Message ID', hint: 'exact ID'},
  {name: 'correlation_id', label: 'Correlation ID', hint: 'exact ID'},
  {name: 'routing_key', label: 'Routing key', hint: 'exact key'},
  {name: 'key', label: 'Key', hint: 'exact key', format: text => text || 'not set'},
  {name: 'priority', label: 'Priority', hint: '0 to 255', parse: integerParser(255)},
  {
    name: 'failures',
    label: 'Failed at least',
    hint: 'number of times',
    parse: integerParser(2 ** 32 - 1),
    format: n => pluralize(Number(n), 'time'),
  },
  {name: 'bound_for', label: 'Bound for', hint: 'queue name'},
  {name: 'died_in', label: 'Failed in', hint: 'queue name'},
  {
    name: 'reason',
    label: 'Reason',
    hint: 'rejected, expired, maxlen, delivery_limit',
    parse: parseReason,
  },
  {name: 'failure', label: 'Error contains', hint: 'part of the consumer’s error'},
  {name: 'failure_is', label: 'Error is', format: text => text || 'not reported'},
  {name: 'id', label: 'Broker ID', hint: '603-21'},
];

export const states = [
  ['', 'All'],
  ['ready', 'Ready'],
  ['unacked', 'Unacked'],
  ['retrying', 'Retrying'],
  ['scheduled', 'Scheduled'],
  ['dead', 'Dead'],
];

// valuesOf returns the values of a filter in a query.
export const valuesOf = (query, name) =>
  query.getAll(name).filter(value => value || allowsEmpty(name));

// filterOf converts the filters in a URL's query to API parameters.
export function filterOf(query) {
  const filter = {};
  for (const name of ['state', ...filters.map(f => f.name)]) {
    const values = valuesOf(query, name);
    if (values.length) filter[name] = values;
  }
  return filter;
}

export const currentFilter = () => filterOf(currentRoute.value.query);

function parseHeader(text) {
  const [, name, value] = /^\s*([^=]*[^=\s])\s*=\s*(.*?)\s*$/.exec(text) ?? [];
  if (!name) throw new Error('Enter the header as name=value.');
  return `${name}=${value}`;
}

function integerParser(max) {
  return text => {
    if (!/^\s*\d+\s*$/.test(text) || Number(text) > max)
      throw new Error(max < 1000 ? `Enter a number from 0 to ${max}.` : 'Enter a whole number.');
    return Number(text);
  };
}

function parseReason(text) {
  const name = text.trim().toLowerCase();
  if (!reasonLabels[name]) throw new Error(`Enter one of ${Object.keys(reasonLabels).join(', ')}.`);
  return name;
}

const units = {s: 1, m: 60, min: 60, h: 3600, d: 86400};

// parseTime accepts an age such as "10 min" or "2h", a time of day such as "12:00" (its latest
// occurrence), and dates as the UI and the API format them. The result is an absolute time, so that
// a list does not shrink while the user works on it.
function parseTime(text) {
  const [, number, unit] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*$/i.exec(text) ?? [];
  const ageSeconds = Number(number) * units[unit?.toLowerCase()];
  const [, day, hour, minute, second] =
    /^\s*(?:(\d{4}-\d{2}-\d{2}|\d{1,2} [A-Z][a-z]{2}),?[ T]\s*)?(\d{1,2}):(\d{2})(?::(\d{2}))?\s*$/.exec(
      text,
    ) ?? [];
  let at =
    ageSeconds > 0
      ? new Date(Date.now() - 1000 * ageSeconds)
      : day === undefined
        ? new Date()
        : parseDate(day);
  if (hour !== undefined) at.setHours(hour, minute, second ?? 0, 0);
  if ((!(ageSeconds > 0) && !(hour < 24 && minute < 60 && (second ?? 0) < 60)) || isNaN(at))
    throw new Error('Enter an age (90 s, 10 min, 2 h, 3 d) or a time (12:00, 2026-12-24 12:00).');
  if (at > Date.now()) {
    if (day !== undefined) throw new Error('That time is in the future.');
    at.setDate(at.getDate() - 1);
  }
  return at.toISOString().replace(/\.\d+/, '');
}

// parseDate accepts "2026-12-24", or "24 Dec" for the latest occurrence of that day.
function parseDate(day) {
  if (day.includes('-')) return new Date(day + 'T00:00');
  const date = new Date(`${day} ${new Date().getFullYear()}`);
  if (date > Date.now()) date.setFullYear(date.getFullYear() - 1);
  return date;
}
