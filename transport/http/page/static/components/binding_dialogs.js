// These dialogs create and delete bindings, for the views of a queue and of an exchange.

import {html, useState} from '../vendor/preact.js';
import {path, request} from '../api.js';
import {refreshAll, usePolling} from '../polling.js';
import {confirm, Form, openDialog} from './dialog.js';
import {isSNSTopic, routingType} from './exchange_types.js';
import {FieldEditor} from './field_editor.js';
import {formatValue, tableOf} from './field_table.js';
import {notify} from './notice.js';

// openBindDialog takes {vhost, exchange} or {vhost, queue}, and asks for the other name.
export const openBindDialog = known => openDialog(BindDialog, known);

const suggestionsMax = 50;

// keyLabels says what the key of a binding means, by the type of the exchange.
const keyLabels = {
  'x-consistent-hash': ['Weight', 'a whole number; weight 2 gets twice the share of weight 1'],
  'x-modulus-hash': ['Routing key', 'ignored by a modulus-hash exchange'],
  'x-sns-topic': ['Routing key', 'must be empty for an SNS topic'],
  other: ['Routing key', 'a pattern, for a topic exchange'],
};

function BindDialog({vhost, exchange, queue, close}) {
  const [typed, setTyped] = useState('');
  const [args, setArgs] = useState([]);
  const {data: suggestions} = usePolling(
    exchange ? path`queues/${vhost}` : path`exchanges/${vhost}`,
    {page: 1, page_size: suggestionsMax, name: typed, columns: 'name'},
    {intervalMs: 60_000},
  );
  const sourceName = exchange ?? typed;
  const {data: sourceDetails} = usePolling(
    sourceName ? path`exchanges/${vhost}/${sourceName}` : null,
    {columns: 'type,arguments'},
    {intervalMs: 60_000},
  );
  const [keyLabel, keyHint] = keyLabels[routingType(sourceDetails)] ?? keyLabels.other;
  const isSubscription = isSNSTopic(sourceDetails);
  const run = async form => {
    const source = exchange ?? form.get('exchange');
    const destination = queue ?? form.get('queue');
    try {
      await request('POST', path`bindings/${vhost}/e/${source}/q/${destination}`, {
        body: {routing_key: form.get('key'), arguments: tableOf(args)},
      });
    } catch (error) {
      if (error.status !== 404) throw error;
      throw new Error(
        `There is no ${exchange ? 'queue named ' + destination : 'exchange named ' + source} in this virtual host.`,
      );
    }
    notify(`Bound queue ${destination} to exchange ${source}.`);
    refreshAll();
  };
  return html`
    <${Form}
      title=${exchange ? `Bind a queue to ${exchange}` : `Bind ${queue} to an exchange`}
      submitLabel="Bind queue"
      ...${{run, close}}
    >
      <label>
        ${exchange ? 'Queue' : 'Exchange'} <input
          name=${exchange ? 'queue' : 'exchange'}
          list="names"
          required
          autofocus
          autocomplete="off"
          autocapitalize="none"
          spellcheck=${false}
          onInput=${event => setTyped(event.target.value)}
        />
      </label>
      <datalist id="names">
        ${suggestions?.items.map(({name}) => name && html`<option value=${name} />`)}
      </datalist>
      <label>
        ${keyLabel} <span class="muted">(${keyHint})</span> <input
          name="key"
          required=${keyLabel === 'Weight'}
          autocomplete="off"
          autocapitalize="none"
          spellcheck=${false}
        />
      </label>
      <${FieldEditor}
        title=${isSubscription ? 'Subscription attributes' : 'Arguments (for a headers exchange)'}
        rows=${args}
        onChange=${setArgs}
        example=${isSubscription ? ['FilterPolicyScope', 'MessageBody'] : ['x-match', 'all']}
      />
    <//>
  `;
}

// bindingKey returns what a binding matches, which is its routing key or else its arguments. The
// filter policy of a subscription is JSON in a string, which must not be escaped a second time.
export function bindingKey({routing_key: key, arguments: args}) {
  if (key) return key;
  return Object.keys(args).length ? formatValue(args.FilterPolicy ?? args) : '';
}

export function confirmUnbind(b) {
  const key = bindingKey(b);
  const kind = b.destination_type === 'queue' ? 'q' : 'e';
  confirm({
    title: `Unbind ${b.destination}?`,
    danger: true,
    submitLabel: 'Unbind',
    text: `This deletes the binding from ${b.source} to ${b.destination}${key && ` that matches ${key}`}. Messages that were already routed are not affected.`,
    run: async () => {
      await request(
        'DELETE',
        path`bindings/${b.vhost}/e/${b.source}/${kind}/${b.destination}/${b.properties_key}`,
      );
      notify(`Deleted the binding from ${b.source} to ${b.destination}.`);
      refreshAll();
    },
  });
}
