// These views show one stream, and one of its messages.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {ackRate, publishRate} from '../queue_fields.js';
import {describeRetention} from '../streams.js';
import {ErrorMessage} from '../components/error_message.js';
import {MessageContent, shownBytes} from '../components/message_content.js';
import {StreamActions} from '../components/queue_actions.js';
import {QueueBindings} from '../components/queue_bindings.js';
import {QueuePage, useRedirect} from '../components/queue_page.js';
import {Settings} from '../components/queue_settings.js';
import {StreamConsumers} from '../components/stream_consumers.js';
import {StreamLag} from '../components/stream_lag.js';
import {StreamMessages} from '../components/stream_messages.js';
import {StreamPartitions} from '../components/stream_partitions.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatBytes, formatCount, formatRate, formatTime, pluralize} from '../format.js';

const tabs = [
  ['', 'Messages', StreamMessages],
  ['consumers', 'Consumers', StreamConsumers],
  ['partitions', 'Partitions', StreamPartitions],
  ['bindings', 'Bindings', QueueBindings],
  ['settings', 'Settings', Settings],
];

export function Stream({names: [vhost, name]}) {
  const {data, error} = usePolling(path`queues/${vhost}/${name}`);
  useRedirect(data && !data.stream, 'queues');
  const queue = data?.stream ? data : undefined;
  return html`
    <${QueuePage} section="streams" Actions=${StreamActions} ...${{vhost, name, queue, error, tabs}}>
      <p class="lead">${queue ? describeStream(queue) : ' '}</p>
      <${StreamStats} queue=${queue} />
      <${StreamLag} queue=${queue} />
    <//>
  `;
}

function describeStream({messages, stream: s}) {
  const contents = messages
    ? `This stream has ${pluralize(messages, 'message')}, appended from ${formatTime(s.oldest_at)} to ${formatTime(s.newest_at)}.`
    : 'This stream is empty.';
  return `${contents} ${describeRetention(s)}`;
}

const stats = [
  ['Size', q => formatBytes(q.stream.bytes)],
  ['First offset', q => formatCount(q.stream.first_offset)],
  ['Next offset', q => formatCount(q.stream.next_offset)],
  ['Highest lag', q => (q.stream.consumer_names ? formatCount(q.stream.max_lag) : '–')],
  ['Published/s', q => formatRate(publishRate(q))],
  ['Acked/s', q => formatRate(ackRate(q))],
];

// A sum of offsets is no position, so a stream with several partitions shows other figures.
const partitionedStats = stats.toSpliced(
  1,
  2,
  ['Partitions', q => formatCount(q.stream.partitions)],
  ['Ever appended', q => formatCount(q.stream.next_offset)],
);

const StreamStats = ({queue}) => html`
  <dl class="stats card">
    ${(queue?.stream.partitions > 1 ? partitionedStats : stats).map(
      ([name, of]) => html`<div><dt>${name}</dt><dd>${queue ? of(queue) : '–'}</dd></div>`,
    )}
  </dl>
`;

export function StreamMessage({names: [vhost, stream, , offset]}) {
  // The URL keeps the list's position, for the link back to the list.
  const {query} = useStore(currentRoute);
  const partition = query.get('partition');
  const {data, error} = usePolling(
    path`streams/${vhost}/${stream}/messages`,
    {partition, offset, limit: 1, truncate: shownBytes},
    {intervalMs: 60_000},
  );
  const m = data?.messages.find(m => String(m.offset) === offset);
  useTitle(`Offset ${offset}`);
  const url = path`streams/${vhost}/${stream}/messages/${offset}`;
  const bodyURL = `api/${url}/body${partition ? '?partition=' + encodeURIComponent(partition) : ''}`;
  return html`
    <p class="crumb">
      <a href=${routeURL(['streams', vhost, stream], Object.fromEntries(query))}>← <bdi>${stream}</bdi></a>
    </p>
    <div class="head"><h1>Message at offset ${offset}${partition && ` of partition ${partition}`}</h1></div>
    <${ErrorMessage} error=${error} />
    ${data &&
    !m &&
    html`<p class="empty">The stream has no message at this offset. Retention may have removed it.</p>`}
    ${m &&
    html`
      <p class="lead">This message was appended at ${formatTime(m.appended_at)}.</p>
      <${MessageContent} message=${m} url=${url} bodyURL=${bodyURL} />
    `}
  `;
}
