// This component lists the messages of a stream from an offset or a time. The position is stored in
// the URL, so it can be shared.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL, updateQuery} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {useStore} from '../store.js';
import {toAPITime, toLocalTime} from '../streams.js';
import {formatBytes, formatCount, formatTime} from '../format.js';
import {ErrorMessage} from './error_message.js';
import {PayloadPreview} from './payload.js';
import {PartitionSelect} from './stream_partitions.js';
import {Table} from './table.js';

const pageSize = 50;

const filterValueOf = m => m.properties.headers?.['x-stream-filter-value'];

const columns = (link, messages = []) =>
  [
    {name: 'Offset', kind: 'count', cell: m => formatCount(m.offset)},
    {
      name: 'Message',
      kind: 'message',
      cell: m => html`<a href=${link(m)}><${PayloadPreview} message=${m} /></a>`,
    },
    messages.some(filterValueOf) && {
      name: 'Filter value',
      kind: 'wide nowrap',
      cell: m => html`<bdi>${String(filterValueOf(m) ?? '–')}</bdi>`,
    },
    {name: 'Routing key', kind: 'wide routing-key', cell: m => html`<bdi>${m.routing_key}</bdi>`},
    {name: 'Size', kind: 'number widest', cell: m => formatBytes(m.payload_bytes)},
    {name: 'Appended', kind: 'number nowrap', cell: m => formatTime(m.appended_at)},
  ].filter(Boolean);

// StreamMessages waits for the stream, because a request must name one of several partitions.
export const StreamMessages = ({vhost, queue, details}) =>
  details && html`<${MessageList} ...${{vhost, queue}} partitions=${details.stream.partitions} />`;

function MessageList({vhost, queue, partitions}) {
  const {query} = useStore(currentRoute);
  const [offset, since, filter] = ['offset', 'since', 'filter'].map(name => query.get(name));
  const partition = partitions > 1 ? (query.get('partition') ?? '0') : undefined;
  const position = {partition, offset, since, filter};
  // Without a position, the list follows the end of the stream.
  const isFollowing = !offset && !since && !filter;
  const {data, error} = usePolling(path`streams/${vhost}/${queue}/messages`, {
    ...position,
    ...(isFollowing && {offset: -pageSize}),
    limit: pageSize,
    truncate: 200,
  });
  const link = m => routeURL(['streams', vhost, queue, 'messages', m.offset], position);
  return html`
    <${PositionForm} key=${String(query)} partitions=${partitions} ...${position} />
    <${ErrorMessage} error=${error} />
    ${data && data.end_offset > data.first_offset && html`<${Pages} page=${data} ...${{filter, isFollowing}} />`}
    ${(data || !error) &&
    html`
      <${Table}
        caption="Messages, oldest first"
        columns=${columns(link, data?.messages)}
        rows=${data?.messages}
        id=${m => m.offset}
        empty=${data?.more
          ? 'No match so far. Choose Next to search further.'
          : isFollowing
            ? `This ${partition ? 'partition' : 'stream'} has no messages.`
            : 'No messages match from this position on.'}
      />
    `}
  `;
}

function PositionForm({partitions, partition, offset, since, filter}) {
  const show = event => {
    event.preventDefault();
    const form = new FormData(event.target);
    const time = toAPITime(form.get('since'));
    // The field that the user has just changed decides where the list starts.
    const byTime = time && (form.get('since') !== toLocalTime(since) || !form.get('offset'));
    updateQuery({
      offset: byTime ? undefined : form.get('offset'),
      since: byTime ? time : undefined,
      filter: form.get('filter'),
    });
  };
  return html`
    <form class="filters position" role="search" aria-label="Position" onSubmit=${show}>
      <${PartitionSelect}
        count=${partitions}
        value=${partition}
        onChange=${partition => updateQuery({partition, offset: undefined})}
      />
      <label>
        From offset <input name="offset" type="number" min="0" data-filter defaultValue=${offset} />
      </label>
      <label>
        or time <input name="since" type="datetime-local" step="1" defaultValue=${toLocalTime(since)} />
      </label>
      <label>
        Filter value <input name="filter" autocomplete="off" spellcheck=${false} defaultValue=${filter} />
      </label>
      <button>Show</button>
    </form>
  `;
}

// Pages can go back only without a filter, because a stream can be searched only forward.
function Pages({page, filter, isFollowing}) {
  const start = page.messages[0]?.offset ?? page.next_offset;
  const pageButton = (label, isEnabled, changes) => html`
    <button
      aria-disabled=${!isEnabled}
      onClick=${() => isEnabled && updateQuery({since: undefined, ...changes})}
    >
      ${label}
    </button>
  `;
  const hasEarlier = start > page.first_offset;
  return html`
    <nav class="pages" aria-label="Pages">
      ${isFollowing && html`<span class="wide">The newest messages</span>`}
      ${pageButton('Oldest', hasEarlier, {offset: page.first_offset})}
      ${!filter &&
      pageButton('Previous', hasEarlier, {offset: Math.max(start - pageSize, page.first_offset)})}
      ${pageButton('Next', page.more, {offset: page.next_offset})}
      ${!filter && pageButton('Newest', !isFollowing, {offset: undefined})}
    </nav>
  `;
}
