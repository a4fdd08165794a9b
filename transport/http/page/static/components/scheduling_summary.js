// These components describe the keys and delivery limits of a queue in plain words. They read the
// queue's field "scheduling", which has the effective settings under their policy names.

import {html} from '../vendor/preact.js';
import {formatCount, formatList, pluralize} from '../format.js';

const unitNames = {ms: 'millisecond', s: 'second', m: 'minute', h: 'hour', d: 'day'};

// describeRate turns "100/1m" into "100 deliveries per minute".
function describeRate(rate, burst) {
  const [count, period] = rate.split('/');
  const [, length, unit] = /^(\d*)(ms|s|m|h|d)$/.exec(period) ?? [];
  const per = !unit
    ? period
    : Number(length) > 1
      ? pluralize(Number(length), unitNames[unit])
      : unitNames[unit];
  const bursts = burst > 1 ? `, in bursts of up to ${formatCount(burst)}` : '';
  return `${pluralize(Number(count), 'delivery', 'deliveries')} per ${per}${bursts}`;
}

// describeLimits returns the concurrency and the rate whose names begin with prefix, or ''.
function describeLimits(s, prefix) {
  const [concurrency, rate, burst] = ['concurrency', 'rate', 'burst'].map(name => s[prefix + name]);
  const limits = [
    concurrency > 0 && pluralize(concurrency, 'unacked message'),
    rate && describeRate(rate, burst),
  ].filter(Boolean);
  return limits.length ? `At most ${formatList(limits)}.` : '';
}

function describeKeys(s) {
  const from = s['key-from'];
  const source =
    from === 'routing-key'
      ? 'its routing key'
      : html`its header <code><bdi>${from.slice('header:'.length)}</bdi></code>`;
  const order = s['key-ordered']
    ? ' The messages of a key are delivered one at a time, in order of arrival.'
    : '';
  return html`The key of a message is ${source}. Keys share the consumers fairly.${order}`;
}

function describeMaxLength(q) {
  const length = q.scheduling['key-max-length'];
  return length > 0
    ? `At most ${pluralize(length, 'ready message')}, after which the queue’s overflow setting applies to that key.`
    : '';
}

function describeRules(s) {
  const rules = Object.values(s['key-rules'] ?? {});
  if (rules.length === 0) return '';
  const paused = rules.filter(rule => rule.concurrency === 0).length;
  return (
    `${pluralize(rules.length, 'key has its', 'keys have their')} own weight or limits.` +
    (paused ? ` ${pluralize(paused, 'key is', 'keys are')} paused.` : '')
  );
}

// SchedulingRows returns rows for a list of the class "settings".
export function SchedulingRows({queue: q}) {
  const s = q.scheduling;
  if (!s) return null;
  const perKey = [describeLimits(s, 'key-'), describeMaxLength(q)].filter(Boolean).join(' ');
  return [
    ['Keys', s['key-from'] && describeKeys(s)],
    ['Limits for each key', perKey],
    ['Rules for named keys', describeRules(s)],
    ['Limits for the queue', describeLimits(s, '')],
  ].map(([name, text]) => text && html`<div key=${name}><dt>${name}</dt><dd>${text}</dd></div>`);
}
