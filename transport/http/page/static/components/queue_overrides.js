// This module lists the settings of a queue with their sources, and changes one of them.

import {html, useState} from '../vendor/preact.js';
import {path, request} from '../api.js';
import {refreshAll} from '../polling.js';
import {hasTag} from '../session.js';
import {Form, openDialog} from './dialog.js';
import {saveUnlessLossy} from './job_record_loss.js';
import {notify} from './notice.js';
import {formatDelay} from './retry_defaults.js';

export const sourceNames = {
  override: () => 'override',
  argument: () => 'queue argument',
  policy: q => `policy ${q.policy}`,
  operator_policy: q => `operator policy ${q.operator_policy}`,
  vhost_defaults: () => 'virtual host default',
  topic_config: () => 'Kafka configuration',
  built_in: () => 'built in',
};

// A setting has a label and a kind, which is duration, number, text or a list of choices. A hint is
// shown below its input.
const lateAfter = ['Work is late after', 'duration'];
const queueSettings = {
  'max-length': ['Max length (messages)', 'number', 'A lower limit can drop waiting messages at once.'],
  'max-length-bytes': ['Max size (bytes)', 'number', 'A lower limit can drop waiting messages at once.'],
  overflow: ['When the queue is full', ['drop-head', 'reject-publish', 'reject-publish-dlx']],
  'message-ttl': ['Message TTL', 'duration', 'It applies to the messages that arrive from now on.'],
  expires: ['Delete when unused for', 'duration', 'The queue is deleted with its messages.'],
  'consumer-timeout': ['Consumer timeout', 'duration', '0 means no limit.'],
  'delivery-limit': ['Delivery limit (retries)', 'number', '-1 means no limit.'],
  'delayed-retry-type': ['Back-off applies to', ['failed', 'returned', 'all', 'disabled']],
  'delayed-retry-min': ['First retry delay', 'duration', '0 turns the back-off off.'],
  'delayed-retry-max': ['Longest retry delay', 'duration', '0 means no maximum.'],
  'delayed-retry-multiplier': ['Retry multiplier', 'number', '0 means a linear back-off.'],
  'delayed-retry-jitter': ['Retry jitter (percent)', 'number'],
  'dead-letter-exchange': ['Dead-letter exchange', 'text', 'Leave it empty for the default exchange.'],
  'dead-letter-routing-key': ['Dead-letter routing key', 'text', 'It needs a dead-letter exchange.'],
  concurrency: ['Concurrency', 'number'],
  rate: ['Rate', 'text', 'For example, 10/1s or 100/5m.'],
  burst: ['Burst', 'number'],
  'key-from': ['Key from', 'text', 'Enter routing-key or header:NAME.'],
  'key-ordered': ['Ordered keys', [true, false]],
  'key-concurrency': ['Concurrency per key', 'number'],
  'key-rate': ['Rate per key', 'text', 'For example, 10/1s or 100/5m.'],
  'key-burst': ['Burst per key', 'number'],
  'key-max-length': ['Max length per key', 'number'],
  'due-from': ['Due time from', 'text', 'For example, header:eta.'],
  debounce: ['Debounce', 'duration', 'A job with x-debounce-id waits this long for a later one to replace it. 0 turns this off.'],
  'debounce-max': ['Longest debounce', 'duration', 'The longest total wait for jobs that keep replacing one another. 0 means no limit.'],
  'late-after': lateAfter,
  'delay-queue': ['Delay queue', [true, false]],
};
const streamSettings = {
  'max-age': ['Max age', 'text', 'For example, 12h or 7D. Older messages are removed at once.'],
  'max-length-bytes': ['Max size (bytes)', 'number', 'The oldest messages are removed at once.'],
  'stream-max-segment-size-bytes': ['Segment size (bytes)', 'number'],
  'late-after': lateAfter,
};
const settingsOf = q => (q.stream ? streamSettings : queueSettings);

const units = {days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000, milliseconds: 1};

const formatSetting = (kind, value) =>
  kind === 'duration' ? formatDelay(value) : value === '' ? '(empty)' : String(value);

// describeSetting returns the value in effect and its source, or undefined if nothing sets the key.
function describeSetting(q, key) {
  const kind = settingsOf(q)[key][1];
  const setting = q.effective_settings[key];
  const override = q.overrides?.[key];
  const hidden =
    override !== undefined &&
    setting?.source !== 'override' &&
    `The override of ${formatSetting(kind, override)} has no effect.`;
  if (!setting) return hidden || undefined;
  return html`
    <bdi>${formatSetting(kind, setting.value)}</bdi>${' '}
    <span class="muted">(${sourceNames[setting.source](q)})</span> ${hidden}
  `;
}

// EffectiveSettings shows nothing if the node is too old to report them.
export function EffectiveSettings({queue: q}) {
  if (!q.effective_settings || q.name.startsWith('triagemq.')) return null;
  const rows = Object.entries(settingsOf(q))
    .map(([key, [label]]) => [key, label, describeSetting(q, key)])
    .filter(([, , text]) => text);
  return html`
    <h2>Settings in effect</h2>
    <dl class="settings" id="effective-settings">
      ${rows.map(([key, label, text]) => html`<div key=${key}><dt>${label}</dt><dd>${text}</dd></div>`)}
      ${rows.length === 0 && html`<div><dt>All settings</dt><dd>built in</dd></div>`}
      ${hasTag('policymaker') &&
      !q.exclusive &&
      html`
        <div>
          <dt>For this ${q.stream ? 'stream' : 'queue'} only</dt>
          <dd><button onClick=${() => openDialog(OverrideDialog, {queue: q})}>Change a setting…</button></dd>
        </div>
      `}
    </dl>
  `;
}

function DurationInput({value}) {
  const unit = value ? Object.keys(units).find(name => value % units[name] === 0) : 'seconds';
  return html`
    <div class="pair">
      <label>
        Value <input name="value" type="number" min="0" step="any" required defaultValue=${value && value / units[unit]} />
      </label>
      <label>
        Unit <select name="unit">
          ${Object.keys(units).map(name => html`<option value=${name} selected=${name === unit}>${name}</option>`)}
        </select>
      </label>
    </div>
  `;
}

function ValueInput({kind, value}) {
  if (kind === 'duration') return html`<${DurationInput} value=${value} />`;
  if (Array.isArray(kind))
    return html`
      <label>
        Value <select name="value">
          ${kind.map(choice => html`<option value=${String(choice)} selected=${choice === value}>${String(choice)}</option>`)}
        </select>
      </label>
    `;
  return html`
    <label>
      Value <input
        name="value"
        type=${kind}
        required=${kind === 'number'}
        defaultValue=${value}
        autocomplete="off"
        autocapitalize="none"
        spellcheck=${false}
      />
    </label>
  `;
}

function readValue(form, kind) {
  const text = form.get('value');
  if (kind === 'duration') return Math.round(Number(text) * units[form.get('unit')]);
  if (Array.isArray(kind)) return kind.find(choice => String(choice) === text);
  return kind === 'number' ? Number(text) : text;
}

function OverrideDialog({queue: q, close}) {
  const settings = settingsOf(q);
  const [key, setKey] = useState(Object.keys(settings)[0]);
  const [removes, setRemoves] = useState(false);
  const [, kind, hint] = settings[key];
  const override = q.overrides?.[key];
  const choose = event => {
    setKey(event.target.value);
    setRemoves(false);
  };
  const run = async form => {
    const value = {[key]: removes ? null : readValue(form, kind)};
    const post = query => request('POST', path`queues/${q.vhost}/${q.name}/overrides`, {query, body: {value}});
    const save = async () => {
      await post();
      notify(`${removes ? 'Removed' : 'Saved'} the override of ${key} for ${q.name}.`);
      refreshAll();
    };
    const {warning} = await post({dry_run: true});
    await saveUnlessLossy({messages: warning}, save, close);
  };
  return html`
    <${Form}
      title="Change a setting of ${q.name}"
      submitLabel=${removes ? 'Remove override' : 'Save setting'}
      staysOpen
      ...${{run, close}}
    >
      <p id="dialog-text">
        The new value overrides the argument, the policy and the default of the virtual host. An operator policy still limits it. Other settings stay as they are, and clients need no change.
      </p>
      <label>
        Setting <select name="key" autofocus value=${key} onChange=${choose}>
          ${Object.entries(settings).map(([name, [label]]) => html`<option value=${name}>${label}</option>`)}
        </select>
      </label>
      <p>Now: ${describeSetting(q, key) ?? 'not set'}</p>
      ${!removes &&
      html`
        <${ValueInput} key=${key} kind=${kind} value=${override ?? q.effective_settings[key]?.value} />
        ${hint && html`<p class="muted">${hint}</p>`}
      `}
      ${override !== undefined &&
      html`
        <label class="check">
          <input type="checkbox" checked=${removes} onChange=${event => setRemoves(event.target.checked)} /> Remove this override
        </label>
      `}
    <//>
  `;
}
