// This component shows one job on its way through its queues: where it is now, its IDs, and its
// timeline.

import {html} from '../vendor/preact.js';
import {batchURL} from '../batches.js';
import {formatBytes, formatCount, formatTime, formatTimeUntil, pluralize} from '../format.js';
import {routeURL} from '../router.js';
import {Badge} from './badge.js';
import {JobActions} from './job_actions.js';
import {JobBadge, QueueOf} from './job_labels.js';
import {ReportAdvice} from './report_advice.js';
import {TraceLinks, WorkerText} from './worker_text.js';

// JobStory takes a story from storiesOf, and the user's permissions in its virtual host.
export function JobStory({stays, can, startsOpen}) {
  const job = stays.at(-1);
  const attempts = stays.flatMap(stay => stay.attempts);
  const lacksErrors = attempts.some(isUnexplained) && !stays.some(stay => stay.error);
  return html`
    <article class="card story">
      <div class="head">
        <h2>
          <${JobBadge} job=${job} />
          ${job.canceled_by && html`<${Badge} tone="warning">canceled<//>`}
          ${' '}${job.type ? html`<bdi>${job.type}</bdi>` : 'Job'}
          ${' '}<span class="muted">in</span> <${QueueOf} of=${homeOf(stays)} />
        </h2>
        <${JobActions} job=${job} can=${can} />
      </div>
      <${Facts} stays=${stays} />
      <details open=${startsOpen}>
        <summary>Timeline</summary>
        <${MissingAttempts} stays=${stays} />
        <ol class="timeline">
          ${stays.flatMap((stay, i) =>
            stepsOf(stay, stays[i - 1]).map(step => html`<${Step} step=${step} stay=${stay} />`),
          )}
        </ol>
        ${lacksErrors && html`<${ReportAdvice} />`}
      </details>
    </article>
  `;
}

// homeOf returns the stay in the queue that the job is meant for, as far as that is known.
const homeOf = stays =>
  stays.findLast(stay => stay.delivery_count > 0) ??
  stays.findLast(stay => !stay.queue.startsWith('triagemq.')) ??
  stays[0];

// stepsOf leaves out a job's arrival if the step before it already says where the job went.
const stepsOf = (stay, previous) =>
  stay.timeline.filter(step => step.event !== 'enqueued' || previous?.went_to !== stay.queue);

// A worker that hangs or crashes has no chance to report.
const isUnexplained = ({failed, outcome}) =>
  failed && outcome !== 'timed_out' && outcome !== 'worker_lost';

const countAttempts = stays => stays.reduce((sum, stay) => sum + stay.attempt_count, 0);

const payloadNotes = {kept: 'kept', too_large: 'too large to keep', not_kept: 'not kept'};

function describeBody({payload_bytes: bytes, payload_state: state}) {
  const size = (bytes > 0 || state !== 'not_kept') && formatBytes(bytes);
  return [size, payloadNotes[state]].filter(Boolean).join(', ');
}

function Facts({stays}) {
  const job = stays.at(-1);
  const code = text => text && html`<code><bdi>${text}</bdi></code>`;
  // A dead letter from before the records began knows its attempts only from the node's memory.
  const attempts = Math.max(countAttempts(stays), job.attempts.findLast(a => !a.outcome)?.number ?? 0);
  const successorURL = job.replaced_by && routeURL(['find'], {id: job.replaced_by, vhost: job.vhost});
  const batchLink = name => name && html`<a href=${batchURL({vhost: job.vhost, name})}>${code(name)}</a>`;
  const facts = [
    ['Message ID', code(job.message_id)],
    ['Task ID', code(job.task_id)],
    ['Correlation ID', code(job.correlation_id)],
    ['Broker ID', code(job.id)],
    ['Trace ID', job.trace_id && html`<${TraceLinks} of=${job} />`],
    ['Key', code(stays.findLast(stay => stay.key)?.key)],
    [job.finished ? 'Last queue' : 'Now in', job.queue !== homeOf(stays).queue && html`<${QueueOf} of=${job} />`],
    ['Member of batch', batchLink(job.batch)],
    ['Waits for batch', batchLink(job.awaited_batch)],
    ['Replaced by', job.replaced_by && html`<a href=${successorURL}>${code(job.replaced_by)}</a>`],
    [job.awaited_batch ? 'Due at the latest' : 'Due', job.due_at && `${formatTime(job.due_at)} (${formatTimeUntil(job.due_at)})`],
    ['Progress', job.progress && html`<span class="progress-text"><bdi>${job.progress}</bdi></span>`],
    ['Attempts', formatCount(attempts)],
    ['Body', describeBody(job)],
  ];
  // The timeline shows the error, unless its attempt is too old or was not recorded.
  const hasError = step => step.detail === job.error && (!job.stack_trace || step.stack_trace === job.stack_trace);
  const isInTimeline = stays.some(stay => stay.timeline.some(hasError));
  return html`
    <dl class="facts">
      ${facts.map(([name, value]) => value && html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}
    </dl>
    ${job.error &&
    !isInTimeline &&
    html`<${WorkerText} label="Last error" text=${job.error} stackTrace=${job.stack_trace} isCut=${job.stack_trace_cut} isError />`}
  `;
}

function MissingAttempts({stays}) {
  const missing = stays.reduce((sum, s) => sum + Math.max(s.delivery_count - s.attempts.length, 0), 0);
  return missing > 0 && html`<p class="note">The timeline lacks ${pluralize(missing, 'earlier attempt')}.</p>`;
}

const failureEvents = ['failed', 'requeued', 'rejected', 'timed_out', 'worker_lost', 'not_deleted'];

const eventTones = {acked: 'good', auto_acked: 'good', dropped: 'warning', canceled: 'warning'};

function isFailure({event, time, detail}, {attempts, failed}) {
  if (event === 'dead_lettered' || event === 'dropped') return failed;
  if (event === 'acked') return attempts.some(a => a.failed && a.ended_at === time);
  if (event === 'reported') return attempts.some(a => a.failed && a.error === detail);
  return failureEvents.includes(event);
}

function labelOfDetail({event, detail}, {result}) {
  if (event === 'progress') return 'Progress';
  return result === detail ? 'Result' : 'Report';
}

function Step({step, stay}) {
  const isError = isFailure(step, stay);
  const isPresent = !stay.finished && step === stay.timeline.at(-1);
  // The event of the present step is the job's state, which is also the class of its color.
  const tone = isError ? 'dead' : isPresent ? step.event : eventTones[step.event];
  const label = isError ? 'Error' : labelOfDetail(step, stay);
  return html`
    <li>
      ${step.time
        ? html`<time datetime=${step.time} title=${step.time}>${formatTime(step.time)}</time>`
        : html`<span class="when">${isPresent ? 'now' : ''}</span>`}
      <span class="dot ${tone ?? ''}"></span>
      <div>
        <p>${step.text}</p>
        ${step.detail &&
        html`<${WorkerText} label=${label} text=${step.detail} stackTrace=${step.stack_trace} isCut=${step.cut} isError=${isError} />`}
      </div>
    </li>
  `;
}
