// This component lists the jobs that have most recently left the queues of one virtual host.

import {html} from '../vendor/preact.js';
import {currentRoute, updateQuery} from '../router.js';
import {path} from '../api.js';
import {searchID, timelineURL} from '../jobs.js';
import {usePolling} from '../polling.js';
import {useStore} from '../store.js';
import {formatCount, formatMillis, formatTime} from '../format.js';
import {ErrorMessage} from './error_message.js';
import {JobFilters} from './job_filters.js';
import {JobGaps} from './job_gaps.js';
import {JobBadge, QueueOf} from './job_labels.js';
import {KeepJobsOffer, useOwnJobRecords} from './job_records.js';
import {Table} from './table.js';

// The API lists at most 500 jobs.
const [firstLimit, lastLimit] = [50, 500];

export function FinishedJobs() {
  const {query} = useStore(currentRoute);
  const {records, error} = useOwnJobRecords();
  if (!records) return html`<${ErrorMessage} error=${error} />`;
  const vhost = query.get('vhost') ?? (records.find(r => r.events > 0) ?? records[0])?.vhost;
  if (vhost === undefined) return html`<p class="empty">You have no permissions in any virtual host.</p>`;
  const filter = {
    queue: query.get('queue') ?? '',
    type: query.get('type') ?? '',
    failed: query.get('failed') === 'true',
  };
  const current = records.find(r => r.vhost === vhost);
  return html`
    <${JobFilters} title="Finished jobs" vhost=${vhost} vhosts=${records.map(r => r.vhost)} filter=${filter}>
      <button
        aria-pressed=${filter.failed}
        onClick=${() => updateQuery({vhost, more: undefined, failed: !filter.failed})}
      >
        Failed only
      </button>
    <//>
    ${current?.keep_millis === 0 && html`<${KeepJobsOffer} records=${current} />`}
    <${JobList} vhost=${vhost} filter=${filter} limit=${query.has('more') ? lastLimit : firstLimit} />
  `;
}

function lastRunTime({attempts}) {
  const last = attempts.at(-1);
  if (!last?.started_at || !last.ended_at) return '–';
  return formatMillis(new Date(last.ended_at) - new Date(last.started_at));
}

const workerText = job => html`<span class="error-text"><bdi>${job.error || job.result}</bdi></span>`;

// A dropped duplicate has no broker ID, so it may have no ID at all by which to find it.
const jobLink = job =>
  searchID(job)
    ? html`<a class="name" href=${timelineURL(job)}><bdi>${searchID(job)}</bdi></a>`
    : html`<span class="name">(no ID)</span>`;

const columns = [
  {
    name: 'Job',
    kind: 'job-id',
    cell: job => html`
      ${jobLink(job)}
      ${job.type && html`<span class="note"><bdi>${job.type}</bdi></span>`}
      <div class="narrow">${workerText(job)}</div>
    `,
  },
  {name: 'Queue', kind: 'wide job-queue', cell: job => html`<${QueueOf} of=${job} />`},
  {name: 'State', kind: 'nowrap', cell: job => html`<${JobBadge} job=${job} />`},
  {name: 'Error or result', kind: 'wide reason', cell: workerText},
  {name: 'Attempts', kind: 'number wide', cell: job => formatCount(job.attempt_count)},
  {name: 'Run time', kind: 'number wide', cell: lastRunTime},
  {name: 'Finished', kind: 'number finished-at', cell: job => formatTime(job.finished_at)},
];

function JobList({vhost, filter, limit}) {
  const {data, error} = usePolling(path`jobs/${vhost}/finished`, {...filter, limit});
  const isFiltered = Object.values(filter).some(Boolean);
  const isFull = data?.jobs.length === limit;
  return html`
    <${ErrorMessage} error=${error} />
    <${JobGaps} gaps=${data?.gaps ?? []} title="This list may be incomplete." />
    ${(data || !error) &&
    html`
      <${Table}
        caption="Finished jobs, newest first"
        columns=${columns}
        rows=${data?.jobs}
        id=${job => job.record}
        empty=${isFiltered
          ? 'No finished jobs match the filter. The queue and the type must match exactly.'
          : 'There are no job records for the queues that you can read.'}
      />
    `}
    <p class="more">
      ${isFull && `These are the newest ${limit} jobs. `}
      ${data?.records_since && `The job records go back to ${formatTime(data.records_since)}. `}
      ${isFull &&
      limit < lastLimit &&
      html`<button onClick=${() => updateQuery({more: true})}>Show up to ${lastLimit}</button>`}
    </p>
  `;
}
