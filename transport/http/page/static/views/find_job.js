// This view shows the jobs that have the ID in its URL.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {path} from '../api.js';
import {storiesOf} from '../jobs.js';
import {usePermissionsByVHost} from '../permissions.js';
import {refreshAll, useRequest} from '../polling.js';
import {JobGaps} from '../components/job_gaps.js';
import {MatchingLosses, OtherLosses} from '../components/job_losses.js';
import {KeepJobsOffer, useOwnJobRecords} from '../components/job_records.js';
import {JobStory} from '../components/job_story.js';
import {LinkedText} from '../components/manual_link.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatRelativeTime, formatTime, pluralize} from '../format.js';

// The node searches for up to nine seconds, and may first wait for other searches.
const searchTimeoutMs = 30_000;

// With more jobs than this, the timelines start collapsed.
const openTimelinesMax = 5;

const offersMax = 3;

const idKinds = 'message ID, correlation ID, SQS message ID, Celery task ID or trace ID';

export function FindJob() {
  const {query} = useStore(currentRoute);
  const id = query.get('id');
  useTitle(id ? `Job ${id}` : 'Find a job');
  if (id) return html`<${Search} id=${id} vhost=${query.get('vhost')} />`;
  return html`<h1>Find a job</h1><p class="lead">Enter its ${idKinds} in the search box.</p>`;
}

const hasRunningJob = search => search.jobs.some(job => job.state === 'unacked');

function Search({id, vhost}) {
  const url = vhost ? path`jobs/${vhost}` : 'jobs';
  const {data, error, isLoading, loadedAt} = useRequest(url, {id}, {timeoutMs: searchTimeoutMs, repeatWhile: hasRunningJob});
  const permissionsIn = usePermissionsByVHost();
  const stories = storiesOf(data?.jobs ?? []);
  const isTrace = data?.jobs.some(job => job.trace_id && id.toLowerCase().includes(job.trace_id));
  const scope = vhost ? `virtual host ${vhost}` : 'your virtual hosts';
  return html`
    <div class="head">
      <h1>${isTrace ? 'Jobs of trace' : 'Job'} <bdi>${id}</bdi></h1>
      <div class="actions">
        ${vhost && html`<a class="button" href=${routeURL(['find'], {id})}>Search all virtual hosts</a>`}
        <button aria-disabled=${isLoading} onClick=${() => isLoading || refreshAll()}>Search again</button>
      </div>
    </div>
    <p class="lead search-status" role="status">
      ${isLoading && html`Searching the queues and job records of ${scope}… <progress aria-label="Searching" />`}
      ${!isLoading &&
      data &&
      `Found ${pluralize(stories.length, 'job')} in ${scope}` +
        (hasRunningJob(data)
          ? '. This page refreshes while a job is running.'
          : ` at ${formatTime(loadedAt)}. This page does not refresh by itself.`)}
    </p>
    ${error && html`<p class="failure" role="alert"><${LinkedText} text=${describeError(error, vhost)} /></p>`}
    <${MatchingLosses} losses=${data?.losses ?? []} />
    ${data && html`<${JobGaps} gaps=${relevantGaps(data)} title="The search did not cover everything." />`}
    ${stories.map(
      stays => html`
        <${JobStory}
          stays=${stays}
          can=${permissionsIn(stays[0].vhost)}
          startsOpen=${stories.length <= openTimelinesMax}
        />
      `,
    )}
    ${data?.jobs.length === 0 && html`<${NoJob} search=${data} vhost=${vhost} />`}
  `;
}

// relevantGaps leaves out other virtual hosts that keep no job records, once a job has been found.
const relevantGaps = ({jobs, gaps}) =>
  gaps.filter(gap => gap.code !== 'not_kept' || jobs.length === 0 || jobs.some(job => job.vhost === gap.vhost));

const describeError = (error, vhost) =>
  error.status === 404 && vhost
    ? `There is no virtual host ${vhost}.`
    : `The search failed: ${error.message}`;

// NoJob lists the reasons why a job that existed may not have been found.
function NoJob({search: {records_since: since, bulk_actions: purges, gaps, losses = []}, vhost}) {
  const {records = []} = useOwnJobRecords();
  const lacksRecords = r =>
    r.keep_millis === 0 && (!since || gaps.some(g => g.vhost === r.vhost && g.code === 'not_kept'));
  const offers = records.filter(r => (!vhost || r.vhost === vhost) && lacksRecords(r));
  return html`
    <section class="card no-job">
      <h2>No job with this ID was found</h2>
      <p>The ID must be a job’s whole ${idKinds}, with the same case.</p>
      <p>
        ${since
          ? `The job records go back to ${formatTime(since)} (${formatRelativeTime(since)}). A job that finished before then may have left no trace.`
          : 'There are no job records, so the search could find only the jobs that are still in a queue.'}
      </p>
      ${offers.slice(0, offersMax).map(r => html`<${KeepJobsOffer} key=${r.vhost} records=${r} />`)}
      ${offers.length > offersMax &&
      html`<p><a href=${routeURL(['jobs', 'records'])}>View the settings of all virtual hosts</a></p>`}
      <${OtherLosses} losses=${losses} />
      ${purges.length > 0 && html`<${Purges} purges=${purges} />`}
    </section>
  `;
}

const purgesMax = 10;

function Purges({purges}) {
  const newest = purges.toSorted((a, b) => new Date(b.time) - new Date(a.time)).slice(0, purgesMax);
  return html`
    <h2>Recent purges and queue deletions</h2>
    <p>The jobs that these removed have no job records, so yours may have been among them.</p>
    <ul class="purges">
      ${newest.map(
        p => html`
          <li>
            <time datetime=${p.time} title=${p.time}>${formatTime(p.time)}</time> ${p.text}
            ${p.vhost !== '/' && html` <span class="muted">(virtual host <bdi>${p.vhost}</bdi>)</span>`}
          </li>
        `,
      )}
    </ul>
  `;
}
