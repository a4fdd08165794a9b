// This component lists the busiest keys of a queue, and says why each one waits.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL, updateQuery} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {usePermissions} from '../permissions.js';
import {useStore} from '../store.js';
import {formatCount, formatTimeUntil, pluralize} from '../format.js';
import {Badge} from './badge.js';
import {ErrorMessage} from './error_message.js';
import {KeyLink, KeyText} from './key_text.js';
import {CountSummary, Tally} from './queue_table.js';
import {SchedulingRows} from './scheduling_summary.js';
import {Table} from './table.js';

const shownMax = 50;

// waitReasons maps the API's waiting_for to a label, an explanation and a tone. A limit that holds
// a key back is working as intended, so it has no tone.
const waitReasons = {
  worker: ['a consumer', 'No limit holds this key back.', 'info'],
  order: ['earlier message', 'The previous message is still unacked.'],
  retry: ['a retry', 'A failed message waits for its next attempt.', 'warning'],
  isolation: ['an idle worker', 'A message is suspected of crashing its worker, and must be delivered alone.', 'warning'],
  delay: ['a delay', 'A new message waits for the delay of the queue or of its sender.'],
  postponed: ['a dead letter', 'An alarm or a quota keeps a dead letter in this queue.', 'warning'],
  key_concurrency: ['key concurrency', 'An unacked message must finish first.'],
  key_rate: ['key rate', 'The key has reached its rate.'],
  key_paused: ['key paused', 'A rule sets its concurrency to 0.', 'warning'],
  queue_concurrency: ['queue concurrency', 'An unacked message must finish first.'],
  queue_rate: ['queue rate', 'The queue has reached its rate.'],
  queue_paused: ['queue paused', 'Resume the queue to deliver its messages.', 'warning'],
  reindexing: ['reindexing', 'The queue is applying new settings.'],
  purge: ['a purge', 'The queue is removing purged messages.'],
};

function WaitReason({item}) {
  if (!item.waiting_for) return html`<span class="zero wide">–</span>`;
  const [label, explanation, tone] = waitReasons[item.waiting_for] ?? [item.waiting_for];
  const next = item.next_delivery_at;
  return html`
    <${Badge} tone=${tone}>${label}<//>
    <span class="note">
      ${next ? `The rate allows a delivery ${formatTimeUntil(next)}.` : explanation}
    </span>
  `;
}

const formatLimits = item =>
  [item.concurrency > 0 && `${formatCount(item.concurrency)} at a time`, item.rate]
    .filter(Boolean)
    .join(', ');

const countColumn = (state, name, sort) => ({
  name,
  sort,
  descendingOnly: true,
  kind: 'number wide',
  cell: item => html`<${Tally} state=${state} count=${item[state]} />`,
});

const columns = (vhost, queue) => [
  {
    name: 'Key',
    kind: 'key-column',
    cell: item => html`
      <${KeyLink} of=${item} href=${routeURL(['queues', vhost, queue], {key: item.key})} />
      <${CountSummary} counts=${item} />
      <span class="narrow muted">
        ${[item.weight > 1 && `weight ${item.weight}`, formatLimits(item)].filter(Boolean).join(', ')}
      </span>
    `,
  },
  countColumn('ready', 'Ready', 'ready'),
  countColumn('unacked', 'Unacked', 'unacked'),
  countColumn('retrying', 'Retrying'),
  {name: 'Weight', kind: 'number wide', cell: item => formatCount(item.weight)},
  {name: 'Limits', kind: 'wide nowrap', cell: item => formatLimits(item) || html`<span class="zero">–</span>`},
  {name: 'Waiting for', kind: 'wait-reason', cell: item => html`<${WaitReason} item=${item} />`},
];

export function Keys({vhost, queue, details: q}) {
  const can = usePermissions(vhost);
  if (!q) return null;
  return html`
    ${q.scheduling && html`<dl class="settings"><${SchedulingRows} queue=${q} /></dl>`}
    ${!q.scheduling?.['key-from']
      ? html`
          <p class="empty">
            This queue has no keys. With keys, customers or task types share the consumers fairly, and each can have its own order and limits. To use them, apply a policy that sets <code>key-from</code>.
          </p>
        `
      : can('read', queue)
        ? html`<${KeyList} vhost=${vhost} queue=${queue} />`
        : html`
            <p class="empty">
              This queue has ${pluralize(q.keys, 'key')}. Keys are message content, so you need read permission on the queue to see them.
            </p>
          `}
  `;
}

function KeyList({vhost, queue}) {
  const {query} = useStore(currentRoute);
  const key = query.get('key') ?? undefined;
  const isLookup = key !== undefined;
  const sort = query.get('sort') === 'unacked' ? 'unacked' : 'ready';
  const {data, error} = usePolling(
    path`queues/${vhost}/${queue}/keys`,
    isLookup ? {key} : {sort, limit: shownMax},
  );
  const caption = isLookup ? 'One key' : 'Busiest keys';
  return html`
    <div class="head">
      <h2>${caption} ${data && html`<span class="muted">of ${formatCount(data.total)}</span>`}</h2>
      <${KeyLookup} value=${key} />
    </div>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${Table}
        caption=${caption}
        columns=${columns(vhost, queue)}
        rows=${data?.items}
        id=${item => (item.key_truncated ? data.items.indexOf(item) : [item.key_encoding, item.key].join())}
        sorted=${{by: sort, down: true}}
        empty=${isLookup
          ? html`No message has the key <${KeyText} of=${{key}} />. The key must match exactly.`
          : 'There are no keys at the moment. A key is listed while it has messages.'}
      />
    `}
    ${data?.reindexing &&
    html`<p class="more">These counts may be incomplete until the reindexing has finished.</p>`}
    ${!isLookup &&
    data?.total > shownMax &&
    html`
      <p class="more">
        These are the ${shownMax} keys with the most ${sort} messages. Look up any other key by name.
      </p>
    `}
  `;
}

// KeyLookup searches only on Enter, because a part of a key matches nothing. Clearing the field
// returns to the list at once.
function KeyLookup({value = ''}) {
  const submit = event => {
    event.preventDefault();
    updateQuery({key: event.target.elements.key.value || undefined});
  };
  return html`
    <form class="add" role="search" onSubmit=${submit}>
      <input
        type="search"
        name="key"
        data-filter
        aria-label="Exact key"
        placeholder="Exact key  ( / )"
        defaultValue=${value}
        onInput=${event => event.target.value || updateQuery({key: undefined})}
        autocomplete="off"
        autocapitalize="none"
        spellcheck=${false}
      />
      <button>Look up</button>
    </form>
  `;
}
