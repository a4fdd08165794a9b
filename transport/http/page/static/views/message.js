// This view shows one message in full.

import {html} from '../vendor/preact.js';
import {currentRoute, delayedPrefix, routeURL} from '../router.js';
import {path} from '../api.js';
import {batchURL} from '../batches.js';
import {filterOf} from '../filters.js';
import {timelineURL} from '../jobs.js';
import {usePolling, useRequest} from '../polling.js';
import {openEditDialog} from '../components/edit_message.js';
import {KeyLink} from '../components/key_text.js';
import {MessageActions} from '../components/messages.js';
import {ReportAdvice} from '../components/report_advice.js';
import {StateBadge} from '../components/badge.js';
import {Table} from '../components/table.js';
import {ErrorMessage} from '../components/error_message.js';
import {MessageContent, shownBytes} from '../components/message_content.js';
import {MessageTraces} from '../components/worker_text.js';
import {canMove, usePermissions} from '../permissions.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatDuration, formatList, formatReason, formatTime, pluralize} from '../format.js';

export function Message({names: [vhost, queue, , id]}) {
  const {data, error} = usePolling(
    path`queues/${vhost}/${queue}/messages`,
    {id, limit: 1, truncate: shownBytes},
    {intervalMs: 60_000},
  );
  const m = data?.messages[0];
  useTitle(`Message ${id}`);
  const url = path`queues/${vhost}/${queue}/messages/${id}`;
  const can = usePermissions(vhost);
  // The URL keeps the list's filter, for the link back to the list.
  const {query} = useStore(currentRoute);
  return html`
    <p class="crumb">
      <a href=${routeURL(['queues', vhost, queue], filterOf(query))}>← <bdi>${queue}</bdi></a>
    </p>
    <div class="head">
      <h1>Message ${id} ${m && html`<${StateBadge} state=${m.job_state ?? m.state} />`}</h1>
      ${m &&
      html`
        <div class="actions">
          <a class="button" href=${timelineURL(jobOf(vhost, m))}>View timeline</a>
          <${MessageActions} vhost=${vhost} queue=${queue} filter=${{id}} messages=${[m]} />
          ${m.state !== 'unacked' &&
          !queue.startsWith(delayedPrefix) &&
          canMove(can, queue) &&
          html`
            <button onClick=${() => openEditDialog(vhost, queue, m, m.payload_bytes <= shownBytes)}>
              Edit…
            </button>
          `}
        </div>
      `}
    </div>
    <${ErrorMessage} error=${error} />
    ${data &&
    !m &&
    html`
      <p class="empty">
        This message is no longer in the queue. It may have been consumed, moved or deleted, or it may have expired. A moved message gets a new ID.
      </p>
    `}
    ${m &&
    html`
      <p class="lead">
        ${m.failure && html`<b class="bad"><bdi>${m.failure}</bdi></b><br />`}
        <${Situation} vhost=${vhost} message=${m} /> ${summary(m)}
      </p>
      ${typeof m.key === 'string' &&
      html`
        <p class="lead">
          Key: <${KeyLink} of=${m} href=${routeURL(['queues', vhost, queue, 'keys'], {key: m.key})} />
        </p>
      `}
      ${mayHaveTraces(m) && html`<${Traces} key=${m.attempts} url=${url} error=${m.failure} />`}
      <${Errors} message=${m} />
      ${m.way?.length > 0 && html`<${DeathHistory} way=${m.way} />`}
      <${MessageContent} message=${m} url=${url} />
    `}
  `;
}

const mayHaveTraces = m => Boolean(m.failure || m.properties.headers?.traceparent);

// Traces makes a request of its own, because a list of messages has no stack traces.
function Traces({url, error}) {
  const {data} = useRequest(url, {columns: 'trace_id,trace_url,stack_trace,stack_trace_cut'});
  return data && html`<${MessageTraces} of=${data} error=${error} />`;
}

// jobOf returns the IDs of a message's job. Celery's task ID is the header "id".
function jobOf(vhost, {id, properties: {message_id, correlation_id, headers}}) {
  const isTask = headers?.task && typeof headers.id === 'string';
  return {vhost, id, message_id, correlation_id, task_id: isTask ? headers.id : undefined};
}

const QueueLink = ({vhost, name}) =>
  html`<a href=${routeURL(['queues', vhost, name])}><bdi>${name}</bdi></a>`;

// Situation says what the job is waiting for.
function Situation({vhost, message: m}) {
  const targets = (m.bound_for ?? []).filter(name => name !== m.queue);
  const goes = targets.map(
    (name, i) => html`${i ? ', ' : ' It then goes to '}<${QueueLink} vhost=${vhost} name=${name} />`,
  );
  const until = m.due
    ? ` until ${formatTime(m.due)}`
    : m.expires
      ? ` in this queue until ${formatTime(m.expires)}`
      : '';
  switch (m.job_state) {
    case 'unacked':
      return `${m.consumer_tag ? `The consumer ${m.consumer_tag}` : 'A client'} has had this message for ${formatDuration(m.held_for)} without acknowledging it.`;
    case 'retrying':
      return html`This message has failed and waits${until}.${goes}${goes.length > 0 && '.'}`;
    case 'scheduled':
      if (m.awaited_batch)
        return html`This completion job waits for batch <a href=${batchURL({vhost, name: m.awaited_batch})}><bdi>${m.awaited_batch}</bdi></a> to end. It waits at most${until}.`;
      if (m.debounced)
        return `This message is debounced and waits${until}. A later job with the same x-debounce-id replaces it.`;
      return html`This message is scheduled and waits${until}.${goes.length > 0
        ? html`${goes}.`
        : ' No queue is bound to receive it.'}`;
    case 'postponed':
      return `This message is postponed (${formatReason(m.postponed_reason)}), because an alarm or a quota keeps it from its destination. It is not delivered from here, and moves on when there is room.`;
    case 'dead':
      return html`This message was dead-lettered in <${QueueLink} vhost=${vhost} name=${m.died_in} /> (${formatReason(m.reason)}).`;
  }
  return `This message is ${m.state}.`;
}

function summary(m) {
  const facts = [
    m.age !== null && `arrived here ${formatDuration(m.age)} ago`,
    m.job_state !== 'dead' && `has priority ${m.priority}`,
    m.batch && `is a member of batch ${m.batch}`,
    m.attempts > 0 &&
      `has had ${m.attempts_exact ? '' : 'at least '}${pluralize(m.attempts, 'attempt')}`,
  ].filter(Boolean);
  return facts.length ? `It ${formatList(facts)}.` : '';
}

const errorColumns = m => [
  {name: 'Attempt', kind: 'count', cell: e => e.attempt + (m.attempts_exact ? '' : '+')},
  {name: 'Failed at', kind: 'nowrap', cell: e => (e.time ? formatTime(e.time) : 'unknown')},
  {
    name: 'Error',
    kind: 'reason',
    cell: e =>
      e.error
        ? html`<code class="error-text"><bdi>${e.error}</bdi></code>`
        : html`<span class="muted">The worker reported no error.</span>`,
  },
];

// Errors lists the failed attempts, and says so if some are missing.
function Errors({message: m}) {
  if (!m.errors || (m.errors.length === 0 && m.errors_complete)) return null;
  return html`
    <section class="attempts">
      <h2>Failed attempts</h2>
      ${m.errors.length > 0 &&
      html`
        <${Table}
          caption="Failed attempts, oldest first"
          columns=${errorColumns(m)}
          rows=${m.errors}
          id=${e => e.attempt}
        />
      `}
      ${m.errors.length > 0 && !m.errors.some(e => e.error) && html`<${ReportAdvice} />`}
      ${!m.errors_complete &&
      html`<p class="more">Earlier errors may be missing. A node keeps only recent ones, in memory.</p>`}
    </section>
  `;
}

const DeathHistory = ({way}) => html`
  <h2>Dead-letter history</h2>
  <ol class="death-history" aria-label="Dead-letter history">
    ${way.map(
      w => html`
        <li>
          <b><bdi>${w.queue}</bdi></b>
          : ${formatReason(w.reason)}${w.count > 1 ? `, ${w.count} times` : ''} <span class="muted">
            (${formatTime(w.last)})
          </span>
        </li>
      `,
    )}
  </ol>
`;
