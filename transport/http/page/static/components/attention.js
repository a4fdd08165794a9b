// These tables list the queues that need attention, each with its diagnosis and what to do.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {ackRate, deliverableCount, diagnoseBacklog, diagnoseFailures} from '../diagnosis.js';
import {formatCount, formatDuration, formatRate} from '../format.js';
import {Badge} from './badge.js';
import {ReadySparkline} from './charts.js';
import {Text} from './payload.js';
import {jobsURL, queueID, QueueName} from './queue_table.js';
import {Table} from './table.js';

// queueColumn shows the diagnosis beside the name. Its details are in a column of their own, or
// below the name on a phone.
const queueColumn = (diagnose, Details) => ({
  name: 'Queue',
  kind: 'subject',
  cell: q => {
    const {tone, label} = diagnose(q);
    return html`
      <${QueueName} queue=${q} /> <${Badge} tone=${tone}>${label}<//>
      <span class="narrow"><${Details} queue=${q} /></span>
    `;
  },
});

// LastError shows the latest failure reason. The API omits it if the consumer gave none, or if the
// user may not read the queue.
export const LastError = ({queue: q}) =>
  q.last_error
    ? html`<code class="error-text"><bdi><${Text} text=${q.last_error} /></bdi></code>`
    : html`
        <span class="muted">
          No error message: the client sends none (as with pika), or you cannot read this queue.
        </span>
      `;

const FailureDetails = ({queue: q}) =>
  html`<${LastError} queue=${q} /><span class="note">${diagnoseFailures(q).advice}</span>`;

const retryingColumns = [
  queueColumn(diagnoseFailures, FailureDetails),
  {
    name: 'Last error',
    kind: 'wide explanation',
    cell: q => html`<${FailureDetails} queue=${q} />`,
  },
  {name: 'Acked/s', kind: 'number wide', cell: q => formatRate(ackRate(q))},
  {
    name: 'Retrying',
    kind: 'number',
    // A job that is requeued without a back-off never waits, so it has no count.
    cell: q =>
      q.messages_retrying
        ? html`
            <a
              class="tally retrying"
              href=${jobsURL(q, 'retrying')}
              aria-label="View ${formatCount(q.messages_retrying)} retrying in ${q.name}"
            >
              ${formatCount(q.messages_retrying)}
            </a>
          `
        : html`<span class="muted">no back-off</span>`,
  },
];

export const RetryingTable = ({queues}) => html`
  <${Table}
    caption="Queues with failing jobs"
    columns=${retryingColumns}
    rows=${queues}
    id=${queueID}
  />
`;

const BacklogDetails = ({queue: q}) => html`
  <span class="sentence"><bdi>${q.backlog_reason}</bdi></span>
  <span class="note">
    ${q.backlog === 'stuck'
      ? html`
          <a href=${routeURL(['queues', q.vhost, q.name, 'consumers'])}>
            ${diagnoseBacklog(q).advice}
          </a>
        `
      : diagnoseBacklog(q).advice}
  </span>
`;

const backlogColumns = [
  queueColumn(diagnoseBacklog, BacklogDetails),
  {name: 'Cause', kind: 'wide explanation', cell: q => html`<${BacklogDetails} queue=${q} />`},
  {
    name: 'Trend',
    kind: 'wide',
    cell: q => html`<${ReadySparkline} history=${q.ready_history} current=${q.messages_ready} />`,
  },
  {
    name: 'Oldest',
    kind: 'number wide',
    cell: q => (deliverableCount(q) ? formatDuration(q.oldest_message_age) : '–'),
  },
  {
    name: 'Ready',
    kind: 'number',
    cell: q => html`
      <span class="tally ready">${formatCount(deliverableCount(q))}</span>
      ${q.messages_limited > 0 &&
      html`<span class="note">and ${formatCount(q.messages_limited)} limited</span>`}
    `,
  },
];

export const BacklogTable = ({queues}) => html`
  <${Table}
    caption="Backlogged queues"
    columns=${backlogColumns}
    rows=${queues}
    id=${queueID}
  />
`;
