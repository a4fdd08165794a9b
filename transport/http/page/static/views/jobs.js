// This view has the tabs for the lists of jobs, the dead letters, the batches, the job types and the
// settings of job records.

import {html} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {usePolling} from '../polling.js';
import {StateBadge} from '../components/badge.js';
import {BatchList} from '../components/batch_list.js';
import {FinishedJobs} from '../components/finished_jobs.js';
import {JobRecords} from '../components/job_records.js';
import {AllJobTypes} from '../components/job_types.js';
import {QueuedJobs} from '../components/queued_jobs.js';
import {TabbedSection} from '../components/tabs.js';
import {useStore} from '../store.js';
import {formatCount} from '../format.js';
import {DeadLetters} from './dead_letters.js';

// The lists share their filter, which is the query of their links.
const tabsWith = query => [
  {path: 'jobs', name: 'Running', title: 'Running jobs', query, view: QueuedJobs, properties: {state: 'running'}},
  {path: 'jobs/retrying', name: 'Retrying', title: 'Retrying jobs', query, view: QueuedJobs, properties: {state: 'retrying'}},
  {path: 'dead', name: 'Dead letters', note: html`<${DeadCount} />`, view: DeadLetters},
  {path: 'jobs/scheduled', name: 'Scheduled', title: 'Scheduled jobs', query, view: QueuedJobs, properties: {state: 'scheduled'}},
  {path: 'jobs/finished', name: 'Finished', title: 'Finished jobs', query, view: FinishedJobs},
  {path: 'jobs/batches', name: 'Batches', query, view: BatchList},
  {path: 'jobs/types', name: 'Job types', view: AllJobTypes},
  {path: 'jobs/records', name: 'Job records', view: JobRecords},
];

export function Jobs() {
  const {segments, query} = useStore(currentRoute);
  const filter = Object.fromEntries(['vhost', 'queue', 'type'].map(name => [name, query.get(name) ?? undefined]));
  // The list of batches also appears when a user removes the name from the URL of a batch.
  const path = {batches: 'jobs/batches', dead: 'dead'}[segments[0]] ?? segments.join('/');
  return html`<${TabbedSection} name="Jobs" tabs=${tabsWith(filter)} path=${path} />`;
}

function DeadCount() {
  const count = usePolling('overview', {columns: 'job_totals'}).data?.job_totals?.dead;
  return count > 0 && html` <${StateBadge} state="dead">${formatCount(count)}<//>`;
}
