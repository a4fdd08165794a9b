// This component lists queues with their jobs in each state, their rates and their findings.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {isProblem} from '../findings.js';
import {ackRate, isParking, oldestAge, publishRate} from '../queue_fields.js';
import {formatCount, formatDuration, formatRate, pluralize} from '../format.js';
import {Badge, jobStates} from './badge.js';
import {FindingBadges} from './findings.js';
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
  'oldest_ready_age',
  'drain_time',
  'backlog',
  'backlog_reason',
  'findings',
  'message_stats.publish_details',
  'message_stats.ack_details',
  'message_stats.deliver_no_ack_details',
  'message_stats.get_no_ack_details',
].join();

const queueID = q => q.vhost + '\n' + q.name;

// jobsURL returns the view that lists a queue's jobs in one state. Dead letters are usually kept in
// another queue than the one in which they failed.
export const jobsURL = (q, state) =>
  state === 'dead' && !q.messages_dead_stored
    ? routeURL(['dead'], {died_in: q.name})
    : routeURL(['queues', q.vhost, q.name], {state});

const QueueName = ({queue}) => html`
  <a class="name" href=${routeURL(['queues', queue.vhost, queue.name])}>
    ${queue.name || '(no name)'}
  </a>
  ${queue.vhost !== '/' && html` <span class="muted">in ${queue.vhost}</span>`}
`;

const hasFinding = (q, code) => q.findings.some(f => f.code === code);

// QueueBadges shows the kind and the state of a queue. Only findings say that something is wrong.
export function QueueBadges({queue: q}) {
  if (q.stream)
    return html` <${Badge}>stream${q.stream.partitions > 1 && `, ${q.stream.partitions} partitions`}<//>`;
  if (q.backlog === 'scheduled') return html` <${Badge}>delay queue<//>`;
  if (q.backlog === 'kept' && q.messages_dead_stored) return html` <${Badge}>dead-letter queue<//>`;
  // A busy queue catches up with a few new messages all the time.
  const isCatchingUp = q.backlog === 'catching_up' && q.oldest_message_age >= 1;
  return [
    q.paused && !hasFinding(q, 'paused') && 'paused', // The findings of a large cluster lag behind.
    q.backlog === 'refusing' && !hasFinding(q, 'refusing') && 'full',
    q.reindexing && 'reindexing',
    isCatchingUp && !q.findings.some(isProblem) && !hasFinding(q, 'refusing') && 'catching up',
    q.messages_limited > 0 && `${formatCount(q.messages_limited)} limited`,
  ].map(label => label && html` <${Badge}>${label}<//>`);
}

// On a phone, the counts that are not zero replace the five columns.
export const CountSummary = ({counts}) => html`
  <span class="narrow count-summary">
    ${Object.keys(jobStates)
      .filter(state => counts[state])
      .map(state => html`<span class=${state}>${formatCount(counts[state])} ${state}</span> `)}
  </span>
`;

// noteOf returns what the badges and counts of a row do not say.
function noteOf(q) {
  if (isParking(q) && q.messages_ready > q.messages_dead_stored)
    return `holds ${pluralize(q.messages_ready, 'message')}`;
  if (hasFinding(q, 'failing') && q.last_error) return `last error: ${q.last_error}`;
  return q.messages_limited > 0 && q.drain_time > 0 ? `drains in ${formatDuration(q.drain_time)}` : '';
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
      <${QueueName} queue=${q} /><${FindingBadges} findings=${q.findings} /><${QueueBadges} queue=${q} />
      <${CountSummary} counts=${countsOf(q)} />
      ${noteOf(q) && html`<span class="note"><bdi>${noteOf(q)}</bdi></span>`}
    `,
  },
  ...Object.keys(jobStates).map(countColumn),
  {
    name: 'Oldest',
    sort: 'oldest_ready_age',
    kind: 'number',
    cell: q =>
      oldestAge(q) !== undefined
        ? html`<span class=${q.findings.some(isProblem) ? '' : 'muted'}>${formatDuration(oldestAge(q))}</span>`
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
