// The overview is the first screen. It says what needs attention, and shows the cluster's totals
// and history.

import {html, useEffect} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {usePolling} from '../polling.js';
import {backlogAfterSeconds, deliverableCount, diagnoseBacklog, diagnoseFailures, isBlocked, isLate} from '../diagnosis.js';
import {clusterStatus} from '../failover.js';
import {BacklogTable, RetryingTable} from '../components/attention.js';
import {HistoryCharts} from '../components/charts.js';
import {DeadLetterTable} from '../components/dead_letter_table.js';
import {ErrorMessage} from '../components/error_message.js';
import {Icon} from '../components/icon.js';
import {countFields, JobCounts} from '../components/job_counts.js';
import {Onboarding} from '../components/onboarding.js';
import {queueColumns, queueID} from '../components/queue_table.js';
import {quotaTone, summarizeQuotas, UsageTable} from '../components/quotas.js';
import {ScheduleTable} from '../components/schedule_table.js';
import {needsAttention, summarizeSchedules} from '../schedules.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatCount, formatDuration, formatList, pluralize} from '../format.js';

const shownMax = 8; // rows in each table

const queueRequest = (filter, sort) => [
  'queues',
  {
    ...filter,
    page: 1,
    page_size: 50,
    sort,
    sort_reverse: true,
    columns: queueColumns + ',ready_history',
  },
];
// This order puts dead-letter queues last, so that they cannot fill the page.
const lateRequest = queueRequest({late: backlogAfterSeconds}, 'trouble');
const blockedRequest = queueRequest({backlog: ['paused', 'stuck']}, 'messages_unacknowledged');
const failingRequest = queueRequest({failing: true}, 'messages_retrying');
const deadLetterRequest = ['dead-letters'];
const totalsRequest = ['overview', {columns: 'job_totals'}];
export const overviewRequests = [
  lateRequest,
  blockedRequest,
  failingRequest,
  deadLetterRequest,
  totalsRequest,
];

export function Overview() {
  const requests = overviewRequests.map(request => usePolling(...request));
  const [lateList, blockedList, failingList, dead, totals] = requests.map(r => r.data);
  // An error is not shown, because the Schedules view reports it.
  const schedules = usePolling('schedules').data?.filter(needsAttention) ?? [];
  const usage = usePolling('vhost-usage').data?.filter(v => quotaTone(v) || v.messages_postponed) ?? [];
  const cluster = useStore(clusterStatus);
  // The headline does not wait for the dead letters, because counting a million takes a second.
  const found = lateList &&
    blockedList &&
    failingList && {
      late: select(lateList, isLate),
      blocked: select(blockedList, isBlocked),
      failing: select(failingList, diagnoseFailures),
      deadCount: dead?.groups.reduce((sum, g) => sum + g.count, 0),
      isDeadCountComplete: dead?.complete !== false,
      cluster,
      schedules,
      usage,
    };
  useTitle((found && tabTitle(found)) || 'Overview');
  // The mark is for measurements in the browser's developer tools.
  useEffect(() => {
    if (found) performance.mark('told');
  }, [!found]);
  const error = html`<${ErrorMessage} error=${requests.find(r => r.error)?.error} />`;
  if (lateList?.total_count === 0 && schedules.length === 0 && usage.length === 0)
    return html`${error}<${Onboarding} cluster=${cluster} />`;
  return html`
    <div class="verdict ${found ? toneOf(found) : ''}">
      <${Icon} name=${found && toneOf(found)} />
      <h1 elementtiming="told">${found ? headline(found) : ' '}</h1>
    </div>
    ${error}
    <${JobCounts} label="Jobs in all queues" counts=${totals?.job_totals} urlOf=${stateURL} />
    <${TightQuotas} usage=${usage} />
    ${found && html`<${Retrying} ...${found} /><${Backlogs} ...${found} />`}
    <${TroubledSchedules} schedules=${schedules} />
    ${dead?.groups.length > 0 && html`<${DeadLetters} ...${dead} />`}
    ${found && html`<${HistoryCharts} />`}
  `;
}

const stateURL = state =>
  state === 'dead' ? routeURL(['dead']) : routeURL(['queues'], {sort: countFields[state]});

// select returns the queues of a page that pass a test. count includes those of later pages, unless
// this page already ends with a queue that does not pass.
function select({items, filtered_count: total}, test) {
  const queues = items.filter(test);
  const unseen = queues.at(-1) === items.at(-1) ? total - items.length : 0;
  return {queues, count: queues.length + unseen};
}

// sumOf adds up a count of the selected queues, and says so if there are queues on later pages.
function sumOf({queues, count}, countOf, noun) {
  const sum = queues.reduce((total, q) => total + countOf(q), 0);
  return (count > queues.length ? 'more than ' : '') + pluralize(sum, noun);
}

const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

// headline lists the findings, beginning with the most urgent one.
function headline(found) {
  const problems = [
    clusterSummary(found.cluster),
    ...summarizeQuotas(found.usage),
    ...failureSummaries(found.failing),
    blockedSummary(found.blocked, 'stuck', 'has stuck consumers', 'have stuck consumers'),
    summarizeSchedules(found.schedules),
    backlogSummary(found.late),
    blockedSummary(found.blocked, 'paused', 'is paused', 'are paused'),
  ].filter(Boolean);
  const isCalm = problems.length === 0;
  const dead = deadSummary(found, isCalm);
  const calm = 'No queue has a backlog, and no job is retrying.';
  const [first, ...rest] = !isCalm
    ? [...problems, dead]
    : found.deadCount
      ? [dead, calm]
      : [calm, dead];
  return html`${first} <span>${rest.join(' ')}</span>`;
}

function clusterSummary(cluster) {
  if (!cluster?.warnings.length) return '';
  const lost = cluster.nodes.filter(n => n.state === 'unreachable').map(n => n.id);
  if (lost.length === 0) return `The cluster has ${pluralize(cluster.warnings.length, 'warning')}.`;
  return lost.length === 1
    ? `Node ${lost[0]} is unreachable.`
    : `Nodes ${formatList(lost)} are unreachable.`;
}

function failureSummaries(failing) {
  const waiting = failing.queues.filter(q => q.messages_retrying);
  const looping = failing.queues.length - waiting.length;
  const jobs = capitalize(sumOf(failing, q => q.messages_retrying, 'job'));
  return [
    outageSummary(failing.queues.filter(q => diagnoseFailures(q).isOutage)),
    waiting.length && `${jobs} ${jobs === '1 job' ? 'is' : 'are'} retrying.`,
    looping && `${pluralize(looping, 'queue keeps', 'queues keep')} redelivering failed jobs.`,
  ];
}

function outageSummary([first, ...others]) {
  if (!first) return '';
  const more = others.length ? ` and ${pluralize(others.length, 'other queue')}` : '';
  return `All jobs in ${first.name}${more} are failing.`;
}

function backlogSummary(late) {
  if (late.queues.length === 0) return '';
  const oldest = formatDuration(Math.max(...late.queues.map(q => q.oldest_message_age)));
  return `${pluralize(late.count, 'queue has', 'queues have')} a backlog of ${sumOf(late, deliverableCount, 'message')} (oldest: ${oldest}).`;
}

function blockedSummary(blocked, backlog, singular, plural) {
  const n = blocked.queues.filter(q => q.backlog === backlog).length;
  return n && `${pluralize(n, 'queue ' + singular, 'queues ' + plural)}.`;
}

// deadSummary must not claim that nothing has failed, because failed messages may have been
// dropped.
function deadSummary({deadCount: n, isDeadCountComplete}, isCalm) {
  if (n)
    return `There ${n === 1 ? 'is' : 'are'} ${isDeadCountComplete ? '' : 'at least '}${pluralize(n, 'dead letter')}.`;
  return isCalm && n === 0 && isDeadCountComplete ? 'There are no dead letters.' : '';
}

function toneOf({late, blocked, failing, deadCount, cluster, schedules, usage}) {
  const tones = [
    ...[...late.queues, ...blocked.queues].map(q => diagnoseBacklog(q).tone),
    ...failing.queues.map(q => diagnoseFailures(q).tone),
    ...usage.map(quotaTone),
  ];
  if (cluster?.warnings.length || schedules.length || tones.includes('bad')) return 'bad';
  return tones.length || deadCount ? 'warning' : 'good';
}

const tabTitle = ({late, failing, deadCount}) =>
  [
    failing.count && `${formatCount(failing.count)} failing`,
    late.queues.length && `${formatCount(late.count)} backlogged`,
    deadCount && pluralize(deadCount, 'dead letter'),
  ]
    .filter(Boolean)
    .join(', ');

// Section links to the full list if its table shows only some of the rows.
const Section = ({id, title, count, noun = 'queue', url, children}) => html`
  <section aria-labelledby=${id}>
    <h2 id=${id}>${title}</h2>
    ${children}
    ${count > shownMax &&
    html`
      <p class="more"><a href=${url}>View ${pluralize(count - shownMax, 'more ' + noun)}</a></p>
    `}
  </section>
`;

const Retrying = ({failing: {queues, count}}) =>
  queues.length > 0 &&
  html`
    <${Section} id="retrying" title="Retrying" count=${count} url=${stateURL('retrying')}>
      <${RetryingTable} queues=${queues.slice(0, shownMax)} />
    <//>
  `;

function Backlogs({late, blocked}) {
  const listed = new Set(late.queues.map(queueID));
  const others = blocked.queues.filter(q => !listed.has(queueID(q)));
  const rank = q => ['bad', 'warning', 'info'].indexOf(diagnoseBacklog(q).tone);
  const queues = [...late.queues, ...others].sort((a, b) => rank(a) - rank(b));
  return (
    queues.length > 0 &&
    html`
      <${Section} id="late" title="Backlogs" count=${late.count + others.length} url="#/queues">
        <${BacklogTable} queues=${queues.slice(0, shownMax)} />
      <//>
    `
  );
}

const TightQuotas = ({usage}) =>
  usage.length > 0 &&
  html`
    <${Section} id="quotas" title="Quotas" count=${usage.length} noun="virtual host" url="#/admin/vhosts">
      <${UsageTable} usage=${usage.slice(0, shownMax)} />
    <//>
  `;

const TroubledSchedules = ({schedules}) =>
  schedules.length > 0 &&
  html`
    <${Section} id="schedules" title="Schedules" count=${schedules.length} noun="schedule" url="#/schedules">
      <${ScheduleTable} schedules=${schedules.slice(0, shownMax)} />
    <//>
  `;

const DeadLetters = ({groups, complete}) => html`
  <${Section} id="failed" title="Dead letters" count=${groups.length} noun="group" url="#/dead">
    <${DeadLetterTable} groups=${groups.slice(0, shownMax)} />
    ${complete === false &&
    html`<p class="more">Counting stopped after five seconds, so these counts are incomplete.</p>`}
  <//>
`;
