// These components show the open transactions and the compaction of a topic's partitions. Each
// shows nothing for a topic that does not use its feature.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {formatBytes, formatCount, formatRelativeTime, toSentence} from '../format.js';
import {Badge} from './badge.js';
import {Table} from './table.js';

const partitionColumn = {name: 'Partition', cell: p => formatCount(p.partition)};

const transactionColumns = vhost => [
  partitionColumn,
  {
    name: 'Transactional ID',
    kind: 'subject',
    cell: ({open_transaction: {name}}) =>
      name
        ? html`<a href=${routeURL(['transactions', vhost, name])}><bdi>${name}</bdi></a>`
        : html`<span class="muted">of another user</span>`,
  },
  {name: 'Began', kind: 'number', cell: p => formatRelativeTime(p.open_transaction.started_at)},
  {name: 'Last stable offset', kind: 'number wide', cell: p => formatCount(p.last_stable_offset)},
  {name: 'Hidden messages', kind: 'number wide', cell: p => formatCount(p.next_offset - p.last_stable_offset)},
];

export function OpenTransactions({vhost, partitions}) {
  const rows = partitions.filter(p => p.open_transaction);
  return (
    rows.length > 0 &&
    html`
      <h2>Open transactions</h2>
      <p class="lead">Readers of committed messages stop at the oldest open transaction of a partition.</p>
      <${Table} caption="Open transactions" columns=${transactionColumns(vhost)} rows=${rows} id=${p => p.partition} />
    `
  );
}

const CompactionState = ({compaction: c}) => html`
  <${Badge} tone=${c.state === 'running' ? 'good' : ''}>${c.state}<//>
  ${c.state === 'running' && ` ${c.pass_percent}% done`}
  ${c.reason && html` <span class="note">${toSentence(c.reason)}</span>`}
`;

const compactionColumns = [
  partitionColumn,
  {name: 'State', kind: 'subject', cell: p => html`<${CompactionState} compaction=${p.compaction} />`},
  {name: 'Cleaned before', kind: 'number wide', cell: p => formatCount(p.compaction.cleaned_offset)},
  {name: 'Uncleaned', kind: 'number', cell: p => formatBytes(p.compaction.uncleaned_bytes)},
  {name: 'Freed', kind: 'number wide', cell: p => formatBytes(p.compaction.freed_bytes)},
  {
    name: 'Last pass',
    kind: 'number wide',
    cell: ({compaction: c}) => (c.cleaned_at ? formatRelativeTime(c.cleaned_at) : 'never'),
  },
];

export function Compaction({partitions}) {
  const rows = partitions.filter(p => p.compaction);
  return (
    rows.length > 0 &&
    html`
      <h2>Compaction</h2>
      <${Table} caption="Compaction" columns=${compactionColumns} rows=${rows} id=${p => p.partition} />
    `
  );
}
