// These components show the ARN and the subscriptions of an SNS topic.

import {html, useState} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {usePermissions} from '../permissions.js';
import {confirmUnbind, openBindDialog} from './binding_dialogs.js';
import {ErrorMessage} from './error_message.js';
import {FilterPolicy} from './filter_policy.js';
import {Table} from './table.js';

const shownMax = 200;

export const TopicARN = ({topic}) =>
  topic.arn &&
  html`
    <dl class="settings">
      <div>
        <dt>ARN</dt>
        <dd>
          <code class="arn">${topic.arn}</code>
          <span class="note">Clients may use any region and account in it.</span>
        </dd>
      </div>
    </dl>
  `;

const deliveryOf = b => (b.arguments.RawMessageDelivery === 'true' ? 'raw message' : 'SNS envelope');

const Filter = ({binding: b}) => html`<${FilterPolicy} attributes=${b.arguments} />`;

const columns = can => [
  {
    name: 'Queue',
    cell: b => html`
      <a class="name" href=${routeURL(['queues', b.vhost, b.destination])}>
        <bdi>${b.destination}</bdi>
      </a>
      <span class="narrow muted small">${deliveryOf(b)}</span>
      <div class="narrow"><${Filter} binding=${b} /></div>
    `,
  },
  {name: 'Filter', kind: 'wide', cell: b => html`<${Filter} binding=${b} />`},
  {name: 'Delivered as', kind: 'wide nowrap', cell: deliveryOf},
  {
    name: html`<span class="sr-only">Actions</span>`,
    kind: 'actions-cell',
    cell: b =>
      can('read', b.source) &&
      can('write', b.destination) &&
      html`
        <button class="danger" aria-label="Unbind… ${b.destination}" onClick=${() => confirmUnbind(b)}>
          Unbind…
        </button>
      `,
  },
];

export function Subscriptions({topic: {vhost, name}}) {
  const {data, error} = usePolling(path`exchanges/${vhost}/${name}/bindings/source`);
  const [all, showAll] = useState(false);
  const can = usePermissions(vhost);
  const visible = all ? data : data?.slice(0, shownMax);
  return html`
    <div class="head">
      <h2>Subscriptions</h2>
      ${can('read', name) &&
      can('write') &&
      html`<button onClick=${() => openBindDialog({vhost, exchange: name})}>Bind queue…</button>`}
    </div>
    <${ErrorMessage} error=${error} />
    <${Table}
      caption="Subscriptions"
      columns=${columns(can)}
      rows=${visible}
      id=${b => b.destination}
      empty="This topic has no subscriptions, so messages published to it are dropped."
    />
    ${visible?.length < data?.length &&
    html`<button onClick=${() => showAll(true)}>Show all ${data.length} subscriptions</button>`}
  `;
}
