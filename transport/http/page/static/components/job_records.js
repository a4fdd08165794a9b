// These components show and change how virtual hosts keep the records of finished jobs.

import {html, useState} from '../vendor/preact.js';
import {path, request} from '../api.js';
import {useOwnPermissions} from '../permissions.js';
import {refreshAll, usePolling} from '../polling.js';
import {hasTag} from '../session.js';
import {exactSize, parseSize} from '../sizes.js';
import {formatBytes, formatDuration, formatTime, pluralize} from '../format.js';
import {Badge} from './badge.js';
import {confirm, Form, openDialog} from './dialog.js';
import {ErrorMessage} from './error_message.js';
import {recordLossWarning, saveUnlessWarned} from './job_record_loss.js';
import {notify} from './notice.js';
import {Table} from './table.js';

// useOwnJobRecords returns {records, error} for the virtual hosts in which the user has
// permissions.
export function useOwnJobRecords() {
  const {data, error} = usePolling('job-records', {}, {intervalMs: 60_000});
  const permissions = useOwnPermissions();
  const own = new Set(permissions?.map(p => p.vhost));
  return {records: permissions && data?.filter(r => own.has(r.vhost)), error};
}

// KeepJobsOffer is for a virtual host that keeps no records.
export const KeepJobsOffer = ({records}) => html`
  <div class="callout keep-offer">
    <p>
      ${records.recording_queues > 0
        ? html`Virtual host <bdi>${records.vhost}</bdi> keeps finished jobs only in queues that a job library has created, for one day, and in those that a policy covers.`
        : html`Virtual host <bdi>${records.vhost}</bdi> does not keep finished jobs, so a job leaves no job record unless a policy covers its queue.`}
      ${!hasTag('policymaker') && ' A user with the policymaker tag can change this.'}
    </p>
    ${hasTag('policymaker') &&
    html`<button class="primary" onClick=${() => openSettings(records)}>Keep finished jobs…</button>`}
  </div>
`;

const describeKeeping = r =>
  r.keep_millis > 0
    ? `${formatDuration(r.keep_millis / 1000)}, ${r.bodies ? 'with' : 'without'} bodies`
    : r.recording_queues > 0
      ? `1 day, only in ${pluralize(r.recording_queues, 'queue', 'queues')} of job libraries`
      : html`<span class="muted">off</span>`;

const Size = ({records: r}) => html`
  <div class="usage">
    ${formatBytes(r.bytes)} of ${formatBytes(r.limit_bytes)}
    <meter max=${r.limit_bytes} value=${r.bytes} aria-label="Size of the job records"></meter>
    ${r.earlier_keep_millis > (r.keep_millis === 0 && r.recording_queues > 0 ? unitMillis.days : 0) &&
    html`
      <span class="note">
        Earlier job records are kept for up to ${formatDuration(r.earlier_keep_millis / 1000)}, the last until ${formatTime(r.earlier_until)}.
      </span>
    `}
    ${r.shortened && html`<span class="note">The size limit removes job records before their time.</span>`}
    ${r.skipped > 0 &&
    html`
      <span class="note">
        ${pluralize(r.skipped, 'event was', 'events were')} not recorded, because a disk or the quota was full. This last happened at ${formatTime(r.last_skipped_at)}.
      </span>
    `}
  </div>
`;

const columns = [
  {
    name: 'Virtual host',
    cell: r => html`
      <b class="name"><bdi>${r.vhost}</bdi></b>
      ${r.shortened && html` <${Badge} tone="warning">at size limit<//>`}
      <div class="narrow">${describeKeeping(r)}<${Size} records=${r} /></div>
    `,
  },
  {name: 'Kept for', kind: 'wide', cell: describeKeeping},
  {name: 'Size on each node', kind: 'wide', cell: r => html`<${Size} records=${r} />`},
  {name: 'Oldest job record', kind: 'wide nowrap', cell: r => (r.since ? formatTime(r.since) : '–')},
];

const actionColumn = {
  name: html`<span class="sr-only">Actions</span>`,
  kind: 'actions-cell',
  cell: r => html`
    ${r.events > 0 &&
    html`
      <button class="destructive" aria-label="Delete job records… ${r.vhost}" onClick=${() => confirmDelete(r)}>
        Delete job records…
      </button>
    `} <button aria-label="Settings… ${r.vhost}" onClick=${() => openSettings(r)}>Settings…</button>
  `,
};

export function JobRecords() {
  const {data, error} = usePolling('job-records');
  return html`
    <p class="lead">
      A job record says how a job ended, and lists its attempts with their errors. At the size limit, the oldest ones are removed. The policy keys <code>keep-jobs-for</code> and <code>keep-job-bodies</code> override these settings for single queues.
    </p>
    <${ErrorMessage} error=${error} />
    <${Table}
      caption="Job records of virtual hosts"
      columns=${hasTag('policymaker') ? [...columns, actionColumn] : columns}
      rows=${data}
      id=${r => r.vhost}
      empty="You have no permissions in any virtual host."
    />
  `;
}

const confirmDelete = ({vhost, bytes}) =>
  confirm({
    title: `Delete the job records of ${vhost}?`,
    text: `All job records (${formatBytes(bytes)}) and their kept messages will be deleted permanently. The settings and the jobs in the queues do not change.`,
    submitLabel: 'Delete job records',
    danger: true,
    run: async () => {
      await request('DELETE', path`job-records/${vhost}`);
      notify(`Deleted the job records of virtual host ${vhost}.`);
      refreshAll();
    },
  });

const openSettings = records => openDialog(SettingsDialog, {records});

const unitMillis = {days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000};
export const suggestedMillis = 7 * unitMillis.days;

function readForm(form) {
  const size = form.get('size').trim();
  const maxBytes = size === '' ? 0 : parseSize(size);
  if (!Number.isSafeInteger(maxBytes))
    throw new Error('The size limit must be a size such as 500 MiB or 10 GB.');
  const millis = form.has('enabled') ? Number(form.get('time')) * unitMillis[form.get('unit')] : 0;
  return {keep_millis: Math.round(millis), bodies: form.has('bodies'), max_bytes: maxBytes};
}

function SettingsDialog({records: r, close}) {
  const [enabled, setEnabled] = useState(true);
  const millis = r.keep_millis || suggestedMillis;
  const unit = Object.keys(unitMillis).find(name => millis % unitMillis[name] === 0) ?? 'seconds';
  const run = async form => {
    const url = path`job-records/${r.vhost}`;
    const change = {body: readForm(form), query: form.has('shorten') ? {shorten_existing: true} : {}};
    const save = async () => {
      await request('PUT', url, change);
      notify(`Virtual host ${r.vhost} ${enabled ? 'keeps' : 'does not keep'} the jobs that finish from now on.`);
      refreshAll();
    };
    await saveUnlessWarned(await recordLossWarning('PUT', url, change), save, close);
  };
  return html`
    <${Form} title="Job records of ${r.vhost}" submitLabel="Save settings" staysOpen ...${{run, close}}>
      <p id="dialog-text">
        Job records are stored on every node, and count toward the quota of the virtual host. Users see those of the queues that they may read.
      </p>
      ${r.keep_millis === 0 && r.recording_queues === 0 &&
      html`<p class="callout">Finished jobs are not kept yet. The values below are a suggestion.</p>`}
      <label class="check">
        <input
          type="checkbox"
          name="enabled"
          checked=${enabled}
          onChange=${event => setEnabled(event.target.checked)}
        /> Keep finished jobs
      </label>
      <div class="pair">
        <label>
          Keep for <input
            name="time"
            type="number"
            min="0.001"
            step="any"
            required
            defaultValue=${millis / unitMillis[unit]}
            disabled=${!enabled}
          />
        </label>
        <label>
          Unit <select name="unit" disabled=${!enabled}>
            ${Object.keys(unitMillis).map(
              name => html`<option value=${name} defaultSelected=${name === unit}>${name}</option>`,
            )}
          </select>
        </label>
      </div>
      ${r.events > 0 &&
      html`
        <label class="check">
          <input type="checkbox" name="shorten" disabled=${!enabled} />
          Also shorten the period of the existing job records
        </label>
      `}
      <label class="check">
        <input type="checkbox" name="bodies" defaultChecked=${r.bodies} />
        Also keep messages of up to 1 MiB, so that jobs can be viewed and run again
      </label>
      <label>
        Size limit <input
          name="size"
          placeholder="2 GiB"
          defaultValue=${r.max_bytes ? exactSize(r.max_bytes) : ''}
          autocomplete="off"
        />
      </label>
    <//>
  `;
}
