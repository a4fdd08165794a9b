// This component lists the recent runs of a schedule.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {formatDuration, formatRelativeTime, toSentence} from '../format.js';
import {describeOutcome} from '../schedules.js';
import {Badge} from './badge.js';
import {JobBadge} from './job_labels.js';
import {KeepJobsOffer, useOwnJobRecords} from './job_records.js';
import {ZonedTime} from './next_runs.js';
import {Table} from './table.js';

// A run is shown as late if its delay is longer than an election explains.
const lateAfterSeconds = 10;

function describeTrigger(run) {
  if (run.manual) return 'manual';
  const delaySeconds = (new Date(run.at) - new Date(run.due)) / 1000;
  return delaySeconds > lateAfterSeconds ? `regular, ${formatDuration(delaySeconds)} late` : 'regular';
}

function Outcome({run}) {
  const {tone, label} = describeOutcome(run);
  return html`
    <${Badge} tone=${tone}>${label}<//>
    ${run.reason && html`<span class="note error-text"><bdi>${toSentence(run.reason)}</bdi></span>`}
  `;
}

// lacksJob reports whether a run has published a job that the node did not find.
const lacksJob = run => run.job_id && !run.jobs && run.outcome === 'published';

const RunJob = ({run, vhost}) => html`
  ${lacksJob(run) && html`<div class="muted">unknown</div>`}
  ${run.jobs?.map(
    job => html`
      <div>
        <${JobBadge} job=${job} />
        ${run.jobs.length > 1 && html` <span class="muted">in <bdi>${job.queue}</bdi></span>`}
        ${job.error && html`<span class="note error-text"><bdi>${job.error}</bdi></span>`}
      </div>
    `,
  )}
  <a class="note run-id" href=${routeURL(['find'], {id: run.job_id, vhost})}>${run.job_id}</a>
`;

// MissingJobs says why the list does not show the state of every job.
function MissingJobs({schedule: s}) {
  const {records} = useOwnJobRecords();
  const own = records?.find(r => r.vhost === s.vhost);
  if (!s.recent_runs.some(lacksJob))
    return (
      s.properties?.message_id &&
      html`<p class="note">All runs share the schedule’s own message ID, so their jobs cannot be told apart.</p>`
    );
  if (!s.jobs_complete)
    return html`<p class="note">The search for the jobs did not cover everything. Select a job’s ID for a longer search.</p>`;
  return html`
    <p class="note">The state of a job is unknown if it has finished and has no job record, or if you may not read its queue.</p>
    ${own?.keep_millis === 0 && html`<${KeepJobsOffer} records=${own} />`}
  `;
}

const columnsIn = vhost => [
  {
    name: 'Time',
    cell: run => html`
      <${ZonedTime} time=${run.at} /><span class="note">${formatRelativeTime(run.at)}</span>
    `,
  },
  {name: 'Trigger', kind: 'wide', cell: describeTrigger},
  {name: 'Outcome', cell: run => html`<${Outcome} run=${run} />`},
  {name: 'Job', cell: run => run.job_id && html`<${RunJob} ...${{run, vhost}} />`},
];

// RecentRuns shows nothing for a node that is too old to report the runs.
export const RecentRuns = ({schedule, schedule: {recent_runs: runs, vhost}}) =>
  runs &&
  html`
    <section class="recent-runs">
      <h2>Recent runs</h2>
      <${Table}
        caption="Recent runs, newest first"
        columns=${columnsIn(vhost)}
        rows=${runs}
        id=${run => runs.indexOf(run)}
        empty="The schedule has not run yet."
      />
      <${MissingJobs} schedule=${schedule} />
    </section>
  `;
