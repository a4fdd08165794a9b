// This component lists streams with their size, their retention and the lag of their readers.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {publishRate} from '../queue_fields.js';
import {formatBytes, formatCount, formatDuration, formatRate, pluralize} from '../format.js';
import {FindingBadges} from './findings.js';
import {Table} from './table.js';

// streamColumns are the API fields that the table needs.
export const streamColumns = 'name,vhost,stream,messages,consumers,findings,message_stats.publish_details';

const streamURL = (q, ...tab) => routeURL(['streams', q.vhost, q.name, ...tab]);

const nothing = () => html`<span class="zero">–</span>`;

function retentionOf({max_age_seconds: seconds, max_bytes: bytes, partitions, compacted}) {
  const limits = [
    seconds && formatDuration(seconds),
    bytes && formatBytes(bytes) + (partitions > 1 ? ' per partition' : ''),
    compacted && 'compacted',
  ];
  return limits.filter(Boolean).join(', ') || html`<span class="muted">unlimited</span>`;
}

// A reader can have a stored offset, be connected, or both, so the two counts are not added up.
function Readers({queue: q}) {
  const counts = [
    q.stream.consumer_names > 0 && `${formatCount(q.stream.consumer_names)} with offsets`,
    q.consumers > 0 && `${formatCount(q.consumers)} connected`,
  ].filter(Boolean);
  return counts.length > 0 ? html`<a href=${streamURL(q, 'consumers')}>${counts.join(', ')}</a>` : nothing();
}

const columns = [
  {
    name: 'Stream',
    sort: 'name',
    cell: q => html`
      <a class="name" href=${streamURL(q)}><bdi>${q.name}</bdi></a>
      ${q.vhost !== '/' && html` <span class="muted">in ${q.vhost}</span>`}<${FindingBadges} findings=${q.findings} />
      <span class="narrow muted">${pluralize(q.messages, 'message')}, ${formatBytes(q.stream.bytes)}</span>
    `,
  },
  {name: 'Partitions', sort: 'stream.partitions', kind: 'number wide', cell: q => formatCount(q.stream.partitions ?? 1)},
  {name: 'Messages', sort: 'messages', kind: 'number wide', cell: q => formatCount(q.messages)},
  {name: 'Size', sort: 'stream.bytes', kind: 'number wide', cell: q => formatBytes(q.stream.bytes)},
  {name: 'In/s', sort: 'message_stats.publish_details.rate', kind: 'number widest', cell: q => formatRate(publishRate(q))},
  {name: 'Retention', kind: 'wide', cell: q => retentionOf(q.stream)},
  {name: 'Readers', sort: 'stream.consumer_names', kind: 'wide', cell: q => html`<${Readers} queue=${q} />`},
  {
    name: 'Highest lag',
    sort: 'stream.max_lag',
    kind: 'number',
    cell: q => (q.stream.consumer_names ? formatCount(q.stream.max_lag) : nothing()),
  },
];

const unsortableColumns = columns.map(c => ({...c, sort: undefined}));

// StreamTable offers no sorting if sorted is undefined.
export const StreamTable = ({streams, empty, sorted}) => html`
  <${Table}
    caption="Streams"
    columns=${sorted ? columns : unsortableColumns}
    rows=${streams}
    id=${streamURL}
    ...${{empty, sorted}}
  />
`;
