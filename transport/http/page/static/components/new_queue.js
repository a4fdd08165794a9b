// This dialog creates a queue or a stream.

import {html, useState} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {Form, openDialog} from './dialog.js';
import {tableOf} from './field_table.js';
import {notify} from './notice.js';
import {describeFallback} from './queue_settings.js';
import {describeGrowth, formatLimit, hasBackOff} from './retry_defaults.js';
import {mergeScheduling, SchedulingFields} from './scheduling_fields.js';
import {FieldEditor} from './field_editor.js';
import {VHostSelect} from './vhost_select.js';

export const openNewQueueDialog = () => openDialog(NewQueue);

export const openNewStreamDialog = () => openDialog(NewQueue, {startsAsStream: true});

// commonArguments are the numeric arguments that have their own input, as [name, label,
// placeholder]. An empty input omits the argument.
const commonArguments = [
  ['x-max-length', 'Max length (messages)', 'unlimited'],
  ['x-message-ttl', 'Message TTL (ms)', 'unlimited'],
  ['x-delivery-limit', 'Delivery limit', 'classic: unlimited, quorum: 20'],
  ['x-delayed-retry-multiplier', 'Retry multiplier', 'linear'],
  ['x-delayed-retry-jitter', 'Retry jitter (percent)', 'none'],
];

// useRetryDefaults returns the retry defaults of the chosen virtual host, which is the first one
// until the user chooses. The result is undefined while they are loading.
function useRetryDefaults(chosen) {
  const vhosts = usePolling('vhosts', {columns: 'name'}, {intervalMs: 60_000}).data;
  const vhost = chosen ?? vhosts?.[0]?.name;
  return usePolling(vhost === undefined ? null : path`vhost-defaults/${vhost}`).data?.value;
}

// describeRetries says what happens to the failed messages of a queue that has no settings of its
// own.
function describeRetries(defaults) {
  const backOff = hasBackOff(defaults)
    ? `The virtual host's defaults delay a failed message by ${describeGrowth(defaults)}.`
    : 'A failed message is redelivered at once, because the virtual host has no default back-off.';
  return `${backOff} Without a dead-letter queue, ${describeFallback(defaults['keep-rejected'])} A matching policy can change this.`;
}

const RetentionFields = () => html`
  <div class="pair">
    <label>Max age <input name="age" type="number" min="1" placeholder="unlimited" /></label>
    <label>
      Unit <select name="age-unit">
        <option value="D">days</option>
        <option value="h">hours</option>
        <option value="m">minutes</option>
      </select>
    </label>
  </div>
  <label>Max size (MiB) <input name="size" type="number" min="1" placeholder="unlimited" /></label>
  <p class="muted">
    The oldest messages are removed at either limit. Without a limit, the stream grows until the disk is full.
  </p>
`;

const retentionArguments = form => ({
  ...(form.get('age') && {'x-max-age': Number(form.get('age')) + form.get('age-unit')}),
  ...(form.get('size') && {'x-max-length-bytes': Number(form.get('size')) * 2 ** 20}),
});

function NewQueue({startsAsStream = false, close}) {
  const [others, setOthers] = useState([]);
  const [scheduling, setScheduling] = useState({});
  const [chosenVHost, setChosenVHost] = useState();
  const [isStream, setStream] = useState(startsAsStream);
  const kind = isStream ? 'stream' : 'queue';
  const defaults = useRetryDefaults(chosenVHost);
  const defaultLimit = defaults?.['delivery-limit'];
  const defaultHint = key => defaults?.[key] > 0 && `${defaults[key]} (virtual host default)`;
  const hints = {
    'x-delivery-limit':
      defaultLimit !== undefined && `${formatLimit(defaultLimit)} (virtual host default)`,
    'x-delayed-retry-multiplier': defaultHint('delayed-retry-multiplier'),
    'x-delayed-retry-jitter': defaultHint('delayed-retry-jitter'),
  };
  const noteVHost = ({target}) => target.name === 'vhost' && setChosenVHost(target.value);
  const run = async form => {
    const vhost = form.get('vhost') ?? '/';
    const name = form.get('name');
    const deadLetterQueue = form.get('dead');
    const numbers = commonArguments
      .filter(([argument]) => form.get(argument))
      .map(([argument]) => [argument, Number(form.get(argument))]);
    const firstDelayMs = Math.round(Number(form.get('first-delay')) * 1000);
    await request('PUT', path`queues/${vhost}/${name}`, {
      body: {
        durable: true,
        arguments: {
          'x-queue-type': form.get('type'),
          ...Object.fromEntries(numbers),
          ...(firstDelayMs > 0 && {
            'x-delayed-retry-type': 'failed',
            'x-delayed-retry-min': firstDelayMs,
          }),
          ...(deadLetterQueue && {
            'x-dead-letter-exchange': '',
            'x-dead-letter-routing-key': deadLetterQueue,
          }),
          ...retentionArguments(form),
          ...mergeScheduling(isStream ? {} : scheduling, tableOf(others), 'x-'),
        },
      },
    });
    notify(`Created ${kind} ${name}.`);
    navigate([isStream ? 'streams' : 'queues', vhost, name]);
  };
  const queueFields = html`
    ${commonArguments.map(
      ([argument, label, hint]) => html`
        <label>
          ${label} <input
            name=${argument}
            type="number"
            min="0"
            placeholder=${hints[argument] || hint}
          />
        </label>
      `,
    )}
    <label>
      First retry delay (seconds) <input
        name="first-delay"
        type="number"
        min="0.001"
        step="0.001"
        placeholder=${defaults && hasBackOff(defaults)
          ? `${defaults['delayed-retry-min'] / 1000} (virtual host default)`
          : 'no back-off, so no multiplier or jitter'}
      />
    </label>
    <label>
      Dead-letter queue <input
        name="dead"
        placeholder="name of an existing queue"
        aria-describedby="dead-hint"
        autocomplete="off"
        autocapitalize="none"
        spellcheck=${false}
      />
    </label>
    <p id="dead-hint" class="muted">${defaults && describeRetries(defaults)}</p>
    <${SchedulingFields} draft=${scheduling} onChange=${setScheduling} />
  `;
  return html`
    <${Form} title="New ${kind}" submitLabel="Create ${kind}" ...${{run, close}}>
      <div class="pair" onChange=${noteVHost}>
        <label>
          Name <input
            name="name"
            required
            autofocus
            autocomplete="off"
            autocapitalize="none"
            spellcheck=${false}
          />
        </label>
        <${VHostSelect} />
      </div>
      <label>
        Type <select name="type" onChange=${event => setStream(event.target.value === 'stream')}>
          <option value="classic">classic</option>
          <option value="quorum">quorum</option>
          <option value="stream" defaultSelected=${startsAsStream}>stream</option>
        </select> <span class="muted">${isStream ? 'A stream keeps messages after they are read.' : 'All types are replicated.'}</span>
      </label>
      ${isStream ? html`<${RetentionFields} />` : queueFields}
      <${FieldEditor}
        title="Other arguments"
        rows=${others}
        onChange=${setOthers}
        example=${isStream ? ['x-stream-max-segment-size-bytes', '67108864'] : ['x-max-priority', '10']}
      />
    <//>
  `;
}
