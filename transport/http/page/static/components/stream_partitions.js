// These components show the partitions of a stream and its Kafka settings.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {formatBytes, formatCount} from '../format.js';
import {ErrorMessage} from './error_message.js';
import {FieldList} from './field_list.js';
import {Compaction, OpenTransactions} from './partition_progress.js';
import {Table} from './table.js';

const columns = (vhost, stream) => [
  {
    name: 'Partition',
    cell: p => html`
      <a href=${routeURL(['streams', vhost, stream], {partition: String(p.partition)})}>Partition ${p.partition}</a>
    `,
  },
  {
    name: 'Messages',
    kind: 'number',
    cell: p => formatCount(p.next_offset - p.first_offset - (p.vacant_offsets ?? 0)),
  },
  {name: 'First offset', kind: 'number wide', cell: p => formatCount(p.first_offset)},
  {name: 'Next offset', kind: 'number wide', cell: p => formatCount(p.next_offset)},
  {name: 'Size', kind: 'number', cell: p => formatBytes(p.bytes)},
];

export function StreamPartitions({vhost, queue}) {
  const {data, error} = usePolling(path`streams/${vhost}/${queue}`);
  const settings = own =>
    Object.fromEntries(data.settings.filter(s => s.own === own).map(s => [s.name, s.value]));
  return html`
    <${ErrorMessage} error=${error} />
    ${data &&
    html`
      <${Table}
        caption="Partitions"
        columns=${columns(vhost, queue)}
        rows=${data.partitions}
        id=${p => p.partition}
      />
      <${Compaction} partitions=${data.partitions} />
      <${OpenTransactions} vhost=${vhost} partitions=${data.partitions} />
      <h2>Kafka settings</h2>
      <${FieldList} of=${settings(true)} empty="All settings have their defaults." />
      <details><summary>Other settings</summary><${FieldList} of=${settings(false)} /></details>
    `}
  `;
}

// PartitionSelect chooses one of count partitions. It shows nothing if there is only one.
export const PartitionSelect = ({count, value, onChange}) =>
  count > 1 &&
  html`
    <label>
      Partition <select name="partition" value=${value} onChange=${event => onChange?.(event.target.value)}>
        ${Array.from({length: count}, (_, i) => html`<option value=${i}>${i}</option>`)}
      </select>
    </label>
  `;
