// This view shows one batch with its progress and its failed members.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {batchListURL, batchPath, hasEnded} from '../batches.js';
import {usePolling} from '../polling.js';
import {BatchActions} from '../components/batch_actions.js';
import {BatchFailures} from '../components/batch_failures.js';
import {BatchBadges, BatchProgress, MemberCount} from '../components/batch_progress.js';
import {BatchStatus, BatchWarnings} from '../components/batch_status.js';
import {ErrorMessage} from '../components/error_message.js';
import {useTitle} from '../title.js';
import {formatRelativeTime, formatTime} from '../format.js';

// Progress changes faster than most other data, and reading it costs the same for any size of
// batch.
const intervalMs = 2_000;

export function Batch({names: [vhost, name]}) {
  const {data, error} = usePolling(batchPath({vhost, name}), {}, {intervalMs});
  const isMissing = error?.status === 404;
  const b = isMissing ? undefined : data;
  useTitle(name);
  return html`
    <p class="crumb"><a href=${batchListURL({vhost})}>← Batches</a></p>
    <div class="head">
      <div class="title">
        <h1><bdi>${name}</bdi>${vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}</h1>
        ${b && html`<${BatchBadges} batch=${b} />`}
      </div>
      ${b && html`<${BatchActions} batch=${b} />`}
    </div>
    ${isMissing ? html`<p class="failure" role="alert">${missingText}</p>` : html`<${ErrorMessage} error=${error} />`}
    ${b &&
    html`
      <div class="batch">
        <${BatchStatus} batch=${b} />
        <${Members} batch=${b} />
        <${BatchWarnings} batch=${b} />
        <${BatchFailures} batch=${b} />
        <${Details} batch=${b} />
      </div>
    `}
  `;
}

const missingText =
  'This virtual host has no batch of this name that you can see. The name must match exactly, and a batch is forgotten at most a day after its end.';

const countLabels = {
  total: 'Members',
  pending: 'Pending',
  succeeded: 'Succeeded',
  failed: 'Failed',
  canceled: 'Canceled',
  dead_letters: 'Dead letters now',
};

const Members = ({batch}) => html`
  <div class="card">
    <${BatchProgress} batch=${batch} />
    <dl class="stats">
      ${Object.entries(countLabels).map(
        ([field, label]) => html`<div><dt>${label}</dt><dd><${MemberCount} ...${{batch, field}} /></dd></div>`,
      )}
    </dl>
  </div>
`;

function Details({batch: b}) {
  const queue = name => name && html`<a href=${routeURL(['queues', b.vhost, name])}><bdi>${name}</bdi></a>`;
  const time = at =>
    at && html`<time datetime=${at}>${formatTime(at)}</time> <span class="muted">(${formatRelativeTime(at)})</span>`;
  const rows = [
    ['First member’s queue', queue(b.member_queue)],
    ['Completion job’s queue', queue(b.completion_queue)],
    ['Waits for replays', b.sealed_at && (b.await_replay ? 'Yes' : 'No')],
    ['Created by', b.created_by && html`<bdi>${b.created_by}</bdi>`],
    ['Created', time(b.created_at)],
    ['Sealed', time(b.sealed_at)],
    ['Canceled', time(b.canceled_at)],
    ['Canceled by', b.canceled_by && html`<bdi>${b.canceled_by}</bdi>`],
    hasEnded(b) ? ['Ended', time(b.ended_at)] : ['Last change', time(b.changed_at)],
  ];
  return html`
    <h2>Details</h2>
    <dl class="settings">
      ${rows.map(([label, value]) => value && html`<div key=${label}><dt>${label}</dt><dd>${value}</dd></div>`)}
    </dl>
  `;
}
