// This component draws the incoming and outgoing bindings of an exchange. The diagram is made of
// lists of links, so it also works with a screen reader.

import {html, useState} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {usePermissions} from '../permissions.js';
import {bindingKey, confirmUnbind, openBindDialog} from './binding_dialogs.js';
import {routingType} from './exchange_types.js';

const rowHeight = 30;
const shownMax = 200;

export function ExchangeBindings({exchange: x}) {
  const outgoing = usePolling(path`exchanges/${x.vhost}/${x.name}/bindings/source`);
  const incoming = usePolling(path`exchanges/${x.vhost}/${x.name}/bindings/destination`);
  const [all, showAll] = useState(false);
  const can = usePermissions(x.vhost);
  if (!outgoing.data || !incoming.data) return null;
  const visible = all ? outgoing.data : outgoing.data.slice(0, shownMax);
  const height = Math.max(incoming.data.length, visible.length, 1) * rowHeight;
  return html`
    <div class="head">
      <h2>Bindings</h2>
      ${can('read', x.name) &&
      can('write') &&
      html`
        <button onClick=${() => openBindDialog({vhost: x.vhost, exchange: x.name})}>
          Bind queue…
        </button>
      `}
    </div>
    ${outgoing.data.length === 0 &&
    html`
      <p class="empty">
        This exchange has no outgoing bindings. Unless it has an alternate exchange, messages published to it are dropped, or returned if they are mandatory.
      </p>
    `}
    <div class="card routes ${incoming.data.length ? '' : 'no-sources'}">
      ${incoming.data.length > 0 &&
      html`
        <ul aria-label="Source exchanges">
          ${incoming.data.map(
            b => html`
              <li key=${b.source + b.properties_key}>
                <a href=${routeURL(['exchanges', x.vhost, b.source])}>
                  <bdi>${b.source}</bdi>
                </a> <code>${b.routing_key}</code>
              </li>
            `,
          )}
        </ul>
        <${Lines} count=${incoming.data.length} height=${height} inward />
      `}
      <b class="center"><bdi>${x.name}</bdi></b>
      ${visible.length > 0 &&
      html`
        <${Lines} count=${visible.length} height=${height} />
        <ul aria-label="Destinations">
          ${visible.map(
            b => html`
              <${Destination}
                key=${b.destination_type + b.destination + b.properties_key}
                binding=${b}
                isWeighted=${routingType(x) === 'x-consistent-hash'}
              />
            `,
          )}
        </ul>
      `}
    </div>
    ${visible.length < outgoing.data.length &&
    html`<button onClick=${() => showAll(true)}>Show all ${outgoing.data.length} bindings</button>`}
  `;
}

// Lines draws a curve between the exchange in the middle and each row.
function Lines({count, height, inward}) {
  const middle = height / 2;
  const top = middle - (count * rowHeight) / 2;
  const rows = Array.from({length: count}, (_, i) => top + (i + 0.5) * rowHeight);
  return html`
    <svg class="lines" width="72" height=${height} aria-hidden="true">
      ${rows.map(
        y => html`
          <path
            d=${inward
              ? `M0 ${y} C40 ${y} 32 ${middle} 72 ${middle}`
              : `M0 ${middle} C40 ${middle} 32 ${y} 72 ${y}`}
          />
        `,
      )}
    </svg>
  `;
}

function Destination({binding: b, isWeighted}) {
  const isQueue = b.destination_type === 'queue';
  const key = bindingKey(b);
  return html`
    <li>
      <code>${isWeighted && 'weight '}${key}</code> <a
        class="name"
        href=${routeURL([isQueue ? 'queues' : 'exchanges', b.vhost, b.destination])}
      >
        <bdi>${b.destination}</bdi>
      </a>
      ${!isQueue && html` <span class="muted">exchange</span>`}
      <button
        class="quiet"
        aria-label="Unbind ${b.destination} ${key}"
        onClick=${() => confirmUnbind(b)}
      >
        ✕
      </button>
    </li>
  `;
}
