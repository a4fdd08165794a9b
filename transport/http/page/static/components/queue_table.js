// This component lists queues with their jobs in each state, their rates and their diagnosis.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {ackRate, deliverableCount, diagnose, diagnoseBacklog, diagnoseFailures, isFailing, isLate, isParking, publishRate} from '../diagnosis.js';
import {formatBytes, formatCount, formatDuration, formatRate, pluralize} from '../format.js';
import {Badge, jobStates} from './badge.js';
import {countFields, countsOf} from './job_counts.js';
import {Table} from './table.js';

// queueColumns are the API fields that the tables of queues need.
export const queueColumns = [
  'name',
  'vhost',
  ...Object.values(countFields),
  'stream',
  'messages_dead_stored',
  'messages_limited',
  'messages_postponed',
  'reindexing',
  'last_error',
  'consumers',
  'paused',
  'oldest_message_age',
  'drain_time',
  'backlog',
  'backlog_reason',
  'message_stats.publish_details',
  'message_stats.ack_details',
  'message_stats.deliver_no_ack_details',
  'message_stats.get_no_ack_details',
].join();

export const queueID = q => q.vhost + '\n' + q.name;

// jobsURL returns the view that lists a queue's jobs in one state. Dead letters are usually kept in
// another queue than the one in which they failed.
export const jobsURL = (q, state) =>
  state === 'dead' && !q.messages_dead_stored
    ? routeURL(['dead'], {died_in: q.name})
    : routeURL(['queues', q.vhost, q.name], {state});

export const QueueName = ({queue}) => html`
  <a class="name" href=${routeURL([queue.stream ? 'streams' : 'queues', queue.vhost, queue.name])}>
    ${queue.name || '(no name)'}
  </a>
  ${queue.vhost !== '/' && html` <span class="muted">in ${queue.vhost}</span>`}
`;

// QueueBadges shows what is wrong with a queue, or else what kind of queue it is.
export function QueueBadges({queue: q}) {
  if (q.stream) return html` <${Badge} tone="info">stream<//>`;
  if (q.backlog === 'scheduled') return html` <${Badge}>delay queue<//>`;
  if (q.backlog === 'kept' && q.messages_dead_stored) return html` <${Badge}>dead-letter queue<//>`;
  return [
    ...diagnose(q),
    q.reindexing && {label: 'reindexing', tone: 'info'},
    q.messages_postponed > 0 && {label: `${formatCount(q.messages_postponed)} postponed`, tone: 'warning'},
    q.messages_limited > 0 && {label: `${formatCount(q.messages_limited)} limited`},
  ].map(d => d && html` <${Badge} tone=${d.tone}>${d.label}<//>`);
}

// On a phone, the counts that are not zero replace the five columns.
export const CountSummary = ({counts}) => html`
  <span class="narrow count-summary">
    ${Object.keys(jobStates)
      .filter(state => counts[state])
      .map(state => html`<span class=${state}>${formatCount(counts[state])} ${state}</span> `)}
  </span>
`;

// noteOf returns what the badges and counts of a row do not say. A healthy queue is often a little
// behind for a moment, which needs no explanation.
function noteOf(q) {
  if (q.stream)
    return (
      `keeps ${pluralize(q.messages_ready, 'message')} (${formatBytes(q.stream.bytes)})` +
      (q.stream.max_lag ? `, highest lag ${formatCount(q.stream.max_lag)}` : '')
    );
  if (isParking(q) && q.messages_ready > q.messages_dead_stored)
    return `holds ${pluralize(q.messages_ready, 'message')}`;
  const badgeSaysAll = q.backlog === 'paused' || q.backlog === 'no_consumer';
  if (diagnoseBacklog(q) && !isFailing(q) && !badgeSaysAll) return q.backlog_reason;
  return diagnoseFailures(q) && q.last_error ? `last error: ${q.last_error}` : '';
}

const dimZero = text => (text === '0' ? html`<span class="zero">0</span>` : text);

export const Tally = ({state, count}) =>
  count ? html`<span class="tally ${state}">${formatCount(count)}</span>` : dimZero('0');

const countColumn = state => ({
  name: state[0].toUpperCase() + state.slice(1),
  sort: countFields[state],
  kind: 'number wide',
  cell: q => html`<${Tally} state=${state} count=${countsOf(q)[state]} />`,
});

const columns = [
  {
    name: 'Queue',
    sort: 'name',
    kind: 'subject',
    cell: q => html`
      <${QueueName} queue=${q} /><${QueueBadges} queue=${q} />
      <${CountSummary} counts=${countsOf(q)} />
      ${noteOf(q) && html`<span class="note"><bdi>${noteOf(q)}</bdi></span>`}
    `,
  },
  ...Object.keys(jobStates).map(countColumn),
  {
    name: 'Oldest',
    sort: 'oldest_message_age',
    kind: 'number',
    cell: q =>
      deliverableCount(q)
        ? html`
            <span class=${isLate(q) ? 'warning' : 'muted'}>
              ${formatDuration(q.oldest_message_age)}
            </span>
          `
        : html`<span class="zero">–</span>`,
  },
  {
    name: 'In/s',
    sort: 'message_stats.publish_details.rate',
    kind: 'number widest',
    cell: q => dimZero(formatRate(publishRate(q))),
  },
  {
    name: 'Acked/s',
    sort: 'message_stats.ack_details.rate',
    kind: 'number widest',
    cell: q => dimZero(formatRate(ackRate(q))),
  },
  {
    name: 'Consumers',
    sort: 'consumers',
    kind: 'number wide',
    cell: q => dimZero(formatCount(q.consumers)),
  },
];

export const QueueTable = ({queues, empty, sorted}) => html`
  <${Table}
    caption="Queues"
    rows=${queues}
    id=${queueID}
    empty=${empty}
    sorted=${sorted}
    columns=${columns}
  />
`;
