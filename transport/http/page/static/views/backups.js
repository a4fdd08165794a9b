// This view shows the schedule of the cluster's backups, and how the latest attempts have ended.

import {html} from '../vendor/preact.js';
import {usePolling} from '../polling.js';
import {Badge} from '../components/badge.js';
import {ErrorMessage} from '../components/error_message.js';
import {ClusterFindings} from '../components/findings.js';
import {LinkedText, ManualLink} from '../components/manual_link.js';
import {formatBytes, formatDuration, formatList, formatMillis, formatRelativeTime, formatTime, pluralize} from '../format.js';

export function Backups() {
  const {data, error} = usePolling('backups');
  if (error?.status === 404)
    return html`<p class="empty">This node runs an older version, which does not report its backups.</p>`;
  return html`
    <${ErrorMessage} error=${error} />
    <${ClusterFindings} tab="backups" />
    ${data?.schedules.map(s => html`<${Schedule} key=${s.destination} schedule=${s} />`)}
    ${data && !data.configured && html`<${NoSchedule} />`}
    ${data?.configured &&
    data.nodes_without_schedule.length > 0 &&
    html`<p class="more">These nodes have no <code>backup-to</code>, so they take no backups: ${formatList(data.nodes_without_schedule)}.</p>`}
    ${data?.nodes_down.length > 0 &&
    html`<p class="more">These nodes did not answer, so their settings and failures are unknown: ${formatList(data.nodes_down)}.</p>`}
  `;
}

const exampleSettings = 'backup-to = "s3://BUCKET/PREFIX"\nbackup-every = "6h"\nbackup-keep = 28';

const NoSchedule = () => html`
  <section class="card explanation">
    <h2>No backups are scheduled</h2>
    <p>
      Replication does not protect against a mistake or the loss of all nodes. To take backups automatically, add these settings to each node’s configuration file, and restart the nodes one at a time:
    </p>
    <pre class="body">${exampleSettings}</pre>
    <p>Backups that you take with <code>triagemq backup</code> do not appear here.</p>
    <p><${ManualLink} page="docs/operations/backup.md#schedule-automatic-backups">Schedule automatic backups<//></p>
  </section>
`;

const Schedule = ({schedule: s}) => html`
  <dl class="settings backups">
    <div><dt>Destination</dt><dd><code>${s.destination}</code> <${State} schedule=${s} /></dd></div>
    <div><dt>Schedule</dt><dd>${describeSchedule(s)}</dd></div>
    <div><dt>Last success</dt><dd>${s.last_success ? html`<${Success} ...${s.last_success} />` : 'None is known.'}</dd></div>
    <div><dt>Last failure</dt><dd>${s.last_failure ? html`<${Failure} ...${s.last_failure} />` : describeNoFailure(s)}</dd></div>
    <div><dt>Next run</dt><dd>${describeNextRun(s)}</dd></div>
    <div><dt>Nodes</dt><dd>${s.nodes.join(', ')}</dd></div>
  </dl>
`;

function State({schedule: s}) {
  if (s.last_failure) return html`<${Badge} tone="bad">failing<//>`;
  return s.running && html`<${Badge} tone="info">running<//>`;
}

const describeSchedule = s =>
  [
    `A backup is taken every ${formatDuration(s.every_seconds)}.`,
    s.keep > 0 ? `The newest ${pluralize(s.keep, 'backup is', 'backups are')} kept.` : 'All backups are kept.',
    s.encrypted ? 'They are encrypted.' : 'TriageMQ does not encrypt them.',
  ].join(' ');

const describeTime = time => `${formatTime(time)} (${formatRelativeTime(time)})`;

const Success = ({url, started_at: at, size_bytes: bytes, duration_ms: ms, cleanup_error: error}) => html`
  ${describeTime(at)}, ${formatBytes(bytes)}${ms !== null && ` in ${formatMillis(ms)}`}
  <code class="note arn">${url}</code>
  ${error && html`<p class="failure">Old backups could not be deleted: <${LinkedText} text=${error} /></p>`}
`;

const Failure = ({at, node, error, attempts, since}) => html`
  ${describeTime(at)} on ${node}.${attempts > 1 && ` ${pluralize(attempts, 'attempt')} have failed since ${formatTime(since)}.`}
  <p class="failure"><${LinkedText} text=${error} /></p>
`;

const describeNoFailure = s => (s.last_success ? 'No attempt has failed since the last success.' : 'No attempt has failed.');

function describeNextRun({running, next_at: at}) {
  if (running) return 'A backup is running now.';
  if (!at) return 'The first backup starts as soon as a node is ready.';
  return new Date(at) > Date.now() ? describeTime(at) : `It has been due since ${describeTime(at)}.`;
}
