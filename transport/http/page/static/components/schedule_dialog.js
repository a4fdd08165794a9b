// This dialog creates or edits a schedule, and previews its next runs while the user types.

import {html, useEffect, useState} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {ensureAbsent, get, request} from '../api.js';
import {refreshAll, usePolling} from '../polling.js';
import {schedulePath} from '../schedules.js';
import {currentUser, hasTag, isStoredUser} from '../session.js';
import {CronWarnings} from './cron_warnings.js';
import {Form, openDialog} from './dialog.js';
import {FieldEditor} from './field_editor.js';
import {rowsOf, tableOf} from './field_table.js';
import {NextRuns} from './next_runs.js';
import {notify} from './notice.js';
import {TextInput} from './text_input.js';
import {VHostSelect} from './vhost_select.js';
import {LinkedText} from './manual_link.js';

export const openNewScheduleDialog = () => openDialog(ScheduleDialog);

// openEditScheduleDialog fetches the schedule again. The one on the screen is old if the refresh is
// paused, and saving it would undo the changes made since.
export const openEditScheduleDialog = async s =>
  openDialog(ScheduleDialog, {saved: await get(schedulePath(s))});

const cronExamples = [
  ['*/15 * * * *', 'every 15 minutes'],
  ['0 * * * *', 'every hour'],
  ['30 2 * * *', 'every day at 02:30'],
  ['0 9 * * MON-FRI', 'on weekdays at 09:00'],
  ['0 0 1 * *', 'on the first of each month'],
  ['@every 30s', 'every 30 seconds'],
];

// draftOf returns the values of the dialog's fields. A field that the user does not touch keeps its
// exact value, even if an input cannot display it.
const draftOf = s => ({
  name: s?.name ?? '',
  cron: s?.cron ?? '',
  zone: s?.zone ?? '',
  exchange: s?.exchange ?? '',
  routing_key: s?.routing_key ?? '',
  payload: s?.payload ?? '',
  content_type: s?.properties?.content_type ?? '',
  priority: s?.properties?.priority ?? '',
  late_limit: s?.late_limit ?? '',
  user: s?.user ?? '',
  headers: rowsOf(s?.properties?.headers ?? {}),
});

// bodyOf returns the body of the PUT. It keeps what the dialog has no field for.
const bodyOf = (draft, saved) => ({
  cron: draft.cron.trim(),
  zone: draft.zone.trim() || undefined,
  exchange: draft.exchange,
  routing_key: draft.routing_key,
  payload: draft.payload,
  payload_encoding: saved?.payload_encoding ?? 'string',
  properties: {
    ...saved?.properties,
    headers: tableOf(draft.headers),
    content_type: draft.content_type || undefined,
    priority: draft.priority === '' ? undefined : Number(draft.priority),
  },
  late_limit: draft.late_limit || undefined,
  user: draft.user || undefined,
});

function ScheduleDialog({saved, close}) {
  const [draft, setDraft] = useState(() => draftOf(saved));
  const [chosenVHost, setChosenVHost] = useState(saved?.vhost);
  const vhosts = usePolling('vhosts', {columns: 'name'}, {intervalMs: 60_000}).data;
  const vhost = chosenVHost ?? vhosts?.[0]?.name;
  const field = name => ({
    name,
    value: draft[name],
    onChange: value => setDraft(previous => ({...previous, [name]: value})),
  });
  const run = async () => {
    const url = schedulePath({vhost, name: draft.name});
    if (!saved) await ensureAbsent(url);
    await request('PUT', url, {body: bodyOf(draft, saved)});
    notify(`${saved ? 'Saved' : 'Created'} schedule ${draft.name}.`);
    if (saved) refreshAll();
    else navigate(['schedules', vhost, draft.name]);
  };
  return html`
    <${Form}
      title=${saved ? `Edit schedule ${saved.name}` : 'New schedule'}
      submitLabel=${saved ? 'Save' : 'Create schedule'}
      ...${{run, close}}
    >
      ${!saved &&
      html`
        <div class="pair" onChange=${({target}) => target.name === 'vhost' && setChosenVHost(target.value)}>
          <label>Name <${TextInput} ...${field('name')} required autofocus /></label>
          <${VHostSelect} />
        </div>
      `}
      <${TimeFields} field=${field} />
      <${RunPreview}
        vhost=${vhost}
        name=${saved?.name}
        cron=${draft.cron.trim()}
        zone=${draft.zone.trim()}
        onChoose=${field('cron').onChange}
      />
      <${MessageFields} field=${field} isBinary=${saved?.payload_encoding === 'base64'} />
      <label>
        Late limit <${TextInput} ...${field('late_limit')} placeholder="none" aria-describedby="late-hint" />
      </label>
      <p id="late-hint" class="note">
        Runs that were missed while the cluster was down become one late run. With a limit such as <code>10m</code>, a run that would be later than that is skipped.
      </p>
      ${hasTag('administrator') &&
      html`
        <label>
          Owner <span class="muted">(the user whose permissions each run needs)</span>
          <${TextInput}
            ...${field('user')}
            placeholder=${isStoredUser() ? currentUser.value.name : 'the name of a stored user'}
            required=${!isStoredUser()}
          />
        </label>
      `}
    <//>
  `;
}

function TimeFields({field}) {
  // The browser's own zone comes first, because it is the most likely choice.
  const [zones] = useState(() => [
    ...new Set([
      Intl.DateTimeFormat().resolvedOptions().timeZone,
      'UTC',
      ...Intl.supportedValuesOf('timeZone'),
    ]),
  ]);
  return html`
    <div class="pair even">
      <label>
        Cron expression <${TextInput}
          ...${field('cron')}
          list="cron-examples"
          aria-describedby="cron-hint"
          required
          autofocus
        />
      </label>
      <label>Time zone <${TextInput} ...${field('zone')} list="zones" placeholder="UTC" /></label>
    </div>
    <datalist id="cron-examples">
      ${cronExamples.map(([cron, meaning]) => html`<option value=${cron} label=${meaning} />`)}
    </datalist>
    <datalist id="zones">${zones.map(zone => html`<option value=${zone} />`)}</datalist>
    <p id="cron-hint" class="note">
      Enter the minute, hour, day of month, month and day of week, as in <code>30 2 * * *</code>, or an interval, as in <code>@every 30s</code>.
    </p>
  `;
}

function MessageFields({field, isBinary}) {
  const {value: payload, onChange: setPayload} = field('payload');
  const {value: headers, onChange: setHeaders} = field('headers');
  const isToQueue = field('exchange').value === '';
  return html`
    <div class="pair even">
      <label>Exchange <${TextInput} ...${field('exchange')} placeholder="default exchange" /></label>
      <label>
        ${isToQueue ? 'Queue' : 'Routing key'} <${TextInput} ...${field('routing_key')} required=${isToQueue} />
      </label>
    </div>
    <label>
      Body ${isBinary && html`<span class="muted">(binary, in Base64)</span>`}
      <textarea
        name="payload"
        rows="3"
        value=${payload}
        onInput=${event => setPayload(event.target.value)}
        spellcheck=${false}
      ></textarea>
    </label>
    <div class="pair even">
      <label>Content type <${TextInput} ...${field('content_type')} placeholder="none" /></label>
      <label>
        Priority <${TextInput} ...${field('priority')} type="number" min="0" max="255" placeholder="0" />
      </label>
    </div>
    <${FieldEditor} title="Headers" rows=${headers} onChange=${setHeaders} />
  `;
}

// A half-typed expression is usually invalid, so the preview waits for a pause in typing.
const previewDelayMs = 300;

// RunPreview asks the node, so that it shows the times that the schedule will really have. The
// name matters only for a saved schedule, whose intervals count from its creation.
function RunPreview({vhost, name = 'preview', cron, zone, onChoose}) {
  const [preview, setPreview] = useState(null);
  useEffect(() => {
    if (!cron || vhost === undefined) return setPreview(null);
    const controller = new AbortController();
    const show = result => controller.signal.aborted || setPreview(result);
    const timer = setTimeout(
      () =>
        request('PUT', schedulePath({vhost, name}), {
          query: {dry_run: true},
          body: {cron, zone: zone || undefined},
          signal: controller.signal,
        }).then(
          s => show({times: s.next_runs, warnings: s.warnings}),
          error => show({error}),
        ),
      previewDelayMs,
    );
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [vhost, cron, zone]);
  return html`
    <div aria-live="polite"><${CronWarnings} warnings=${preview?.warnings} onChoose=${onChoose} /></div>
    <div class="run-preview" aria-live="polite">
      <p><b>Next runs</b></p>
      ${!preview
        ? html`<p class="muted">Enter a cron expression to see when it runs.</p>`
        : preview.error
          ? html`<p class="failure"><${LinkedText} text=${preview.error.message} /></p>`
          : html`<${NextRuns} times=${preview.times} />`}
    </div>
  `;
}
