// This module shows and edits the retry defaults of a virtual host.

import {html, useState} from '../vendor/preact.js';
import {get, path, request} from '../api.js';
import {pluralize} from '../format.js';
import {refreshAll} from '../polling.js';
import {Form, openDialog} from './dialog.js';
import {previewLoss, saveUnlessLossy} from './job_record_loss.js';
import {notify, notifyError} from './notice.js';

// recommended holds the same values that "triagemq retries enable" sets.
export const recommended = {
  'delayed-retry-type': 'failed',
  'delayed-retry-min': 10_000,
  'delayed-retry-max': 300_000,
  'delivery-limit': 20,
  'keep-rejected': true,
};

// formatDelay formats milliseconds exactly, in the largest unit that divides them.
export function formatDelay(ms) {
  if (ms === 0) return '0 s';
  const units = {d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1};
  const [unit, size] = Object.entries(units).find(([, size]) => ms % size === 0);
  return `${ms / size} ${unit}`;
}

export const hasBackOff = settings =>
  (settings['delayed-retry-type'] ?? 'disabled') !== 'disabled' &&
  settings['delayed-retry-min'] > 0;

// describeGrowth says how long a failed message waits, apart from the maximum and the jitter.
export function describeGrowth(settings) {
  const first = formatDelay(settings['delayed-retry-min']);
  const multiplier = settings['delayed-retry-multiplier'];
  if (!multiplier) return `${first} times its number of failures`;
  return multiplier === 1 ? first : `${first}, multiplied by ${multiplier} for each further failure`;
}

export const formatLimit = limit =>
  limit < 0 ? 'unlimited' : pluralize(limit, 'retry', 'retries');

// describeDefaults returns the defaults as a short text, or "" if there are none.
export function describeDefaults(defaults = {}) {
  const limit = defaults['delivery-limit'];
  return [
    hasBackOff(defaults) && `${formatDelay(defaults['delayed-retry-min'])} back-off`,
    limit !== undefined && (limit < 0 ? 'unlimited retries' : formatLimit(limit)),
    defaults['keep-rejected'] && 'rejected messages kept',
  ]
    .filter(Boolean)
    .join(', ');
}

// openRetryDefaultsDialog fetches the current defaults first, because saving replaces all of them.
export async function openRetryDefaultsDialog(vhost) {
  try {
    const {value} = await get(path`vhost-defaults/${vhost}`);
    openDialog(RetryDefaultsDialog, {vhost, current: value});
  } catch (error) {
    notifyError(error);
  }
}

// readForm returns the defaults that the dialog's fields describe. An empty field omits its key.
function readForm(form, current) {
  const value = {'keep-rejected': form.has('keep')};
  const millis = name => Math.round(Number(form.get(name)) * 1000);
  if (millis('min') > 0) {
    value['delayed-retry-type'] = hasBackOff(current) ? current['delayed-retry-type'] : 'failed';
    value['delayed-retry-min'] = millis('min');
    value['delayed-retry-max'] = millis('max');
    for (const name of ['multiplier', 'jitter'])
      if (form.get(name) !== '') value[`delayed-retry-${name}`] = Number(form.get(name));
    if (millis('max') > 0 && millis('max') < millis('min'))
      throw new Error('The longest delay must not be shorter than the first delay.');
  }
  if (form.get('limit') !== '') value['delivery-limit'] = Number(form.get('limit'));
  return value;
}

function RetryDefaultsDialog({vhost, current, close}) {
  const [enabled, setEnabled] = useState(true);
  const isSet = Object.keys(current).length > 0;
  const initial = isSet ? current : recommended;
  const seconds = key => (hasBackOff(initial) && initial[key] ? initial[key] / 1000 : '');
  const run = async form => {
    const url = path`vhost-defaults/${vhost}`;
    const [method, change] = enabled ? ['PUT', {body: {value: readForm(form, current)}}] : ['DELETE', {}];
    const save = async () => {
      await request(method, url, change);
      notify(`${enabled ? 'Saved' : 'Removed'} the retry defaults of virtual host ${vhost}.`);
      refreshAll();
    };
    // An older node has no dry run. If the change is invalid, saving reports that.
    const {messages} = await previewLoss(method, url, change).catch(error => {
      if (error.status === 400) return {};
      throw error;
    });
    await saveUnlessLossy({messages}, save, close);
  };
  const delay = (name, label, key, placeholder) => html`
    <label>
      ${label} <input
        type="number"
        min="0"
        step="0.001"
        defaultValue=${seconds(key)}
        disabled=${!enabled}
        ...${{name, placeholder}}
      />
    </label>
  `;
  const shape = (name, label, placeholder) => html`
    <label>
      ${label} <input
        type="number"
        min="0"
        max="100"
        defaultValue=${initial[`delayed-retry-${name}`]}
        disabled=${!enabled}
        ...${{name, placeholder}}
      />
    </label>
  `;
  return html`
    <${Form}
      title="Retry defaults for ${vhost}"
      submitLabel=${enabled ? 'Save defaults' : 'Remove defaults'}
      staysOpen
      ...${{run, close}}
    >
      <p id="dialog-text">
        These settings apply at once to every queue in the virtual host, for any client. A queue argument or a policy overrides only the settings that it names.
      </p>
      ${!isSet &&
      html`<p class="callout">No defaults are set yet. The values below are a suggestion.</p>`}
      ${isSet &&
      html`
        <label class="check">
          <input
            type="checkbox"
            name="enabled"
            checked=${enabled}
            onChange=${event => setEnabled(event.target.checked)}
          /> Use retry defaults
        </label>
      `}
      <div class="pair">
        ${delay('min', 'First delay (seconds)', 'delayed-retry-min', 'no back-off')}
        ${delay('max', 'Longest delay (seconds)', 'delayed-retry-max', 'unlimited')}
      </div>
      <div class="pair">
        ${shape('multiplier', 'Multiplier', 'linear')} ${shape('jitter', 'Jitter (percent)', 'none')}
      </div>
      <p class="muted">
        With a multiplier, the delay grows by that factor after each further failure. Without one, it grows by the first delay. Jitter shortens each delay by up to that percentage.
      </p>
      <label>
        Delivery limit <span class="muted">(retries, or -1 for unlimited)</span> <input
          name="limit"
          type="number"
          min="-1"
          placeholder="classic: unlimited, quorum: 20"
          defaultValue=${initial['delivery-limit']}
          disabled=${!enabled}
        />
      </label>
      <label class="check">
        <input
          type="checkbox"
          name="keep"
          defaultChecked=${initial['keep-rejected']}
          disabled=${!enabled}
        /> Keep rejected messages in triagemq.dead if no dead-letter exchange takes them
      </label>
    <//>
  `;
}
