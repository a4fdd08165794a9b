// This component lists the stored offsets of a stream, and its connected consumers.

import {html, useState} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {path, request} from '../api.js';
import {labelQuery, useFindings} from '../findings.js';
import {usePermissions} from '../permissions.js';
import {refreshAll, usePolling} from '../polling.js';
import {toAPITime} from '../streams.js';
import {formatCount, formatRelativeTime, pluralize} from '../format.js';
import {Badge} from './badge.js';
import {confirm, Form, openDialog} from './dialog.js';
import {ErrorMessage} from './error_message.js';
import {FeedTable} from './feed_table.js';
import {FindingBadges} from './findings.js';
import {notify} from './notice.js';
import {ClientLink, useClientNames} from './queue_consumers.js';
import {PartitionSelect} from './stream_partitions.js';
import {Table} from './table.js';

const offsetURL = (vhost, stream, o) => path`streams/${vhost}/${stream}/offsets/${o.name}`;

const nameColumns = (vhost, stream, partitions, findings) => [
  {
    name: 'Name',
    kind: 'subject',
    cell: o => html`
      ${o.group
        ? html`<a class="name" href=${routeURL(['groups', vhost, o.name])}><bdi>${o.name}</bdi></a> <${Badge}>group<//>`
        : html`<b><bdi>${o.name}</bdi></b>`}
      <${FindingBadges} findings=${findings?.filter(f => f.part === o.name)} />
      ${!o.consumers && html` <${Badge}>not connected<//>`}
      ${o.missed > 0 && html` <${Badge}>${formatCount(o.missed)} missed<//>`}
    `,
  },
  !(partitions > 1) && {
    name: 'Offset',
    kind: 'number wide',
    cell: o => html`
      <a href=${routeURL(['streams', vhost, stream], {offset: o.offset})}>${formatCount(o.offset)}</a>
    `,
  },
  {name: 'Lag', kind: 'number', cell: o => formatCount(o.lag)},
  {name: 'Consumers', kind: 'number wide', cell: o => formatCount(o.consumers)},
  {name: 'Updated', kind: 'number wide', cell: o => formatRelativeTime(o.updated_at)},
];

const actionColumns = (vhost, stream, partitions) => [
  {
    name: html`<span class="sr-only">Actions</span>`,
    kind: 'actions-cell',
    cell: o => html`
      <button
        aria-label="Reset… ${o.name}"
        onClick=${() => openDialog(ResetDialog, {vhost, stream, partitions, stored: o})}
      >
        Reset…
      </button>
      ${!o.consumers &&
      html`
        ${' '}<button
          class="danger"
          aria-label="Delete… ${o.name}"
          onClick=${() => confirmDelete(vhost, stream, partitions, o)}
        >
          Delete…
        </button>
      `}
    `,
  },
];

const consumerColumns = clients => [
  {name: 'Client', cell: c => html`<${ClientLink} consumer=${c} names=${clients} />`},
  {name: 'Consumer name', cell: c => html`<bdi>${c.stream_consumer_name ?? '–'}</bdi>`},
  {name: 'Consumer tag', kind: 'wide', cell: c => html`<bdi>${c.consumer_tag}</bdi>`},
  {name: 'Prefetch', kind: 'number wide', cell: c => formatCount(c.prefetch_count)},
  {name: 'State', kind: 'nowrap', cell: c => (c.active ? 'active' : 'waiting')},
];

export function StreamConsumers({vhost, queue, details}) {
  const {data, error} = usePolling(path`streams/${vhost}/${queue}/offsets`);
  const findings = useFindings({kind: 'stream', vhost, name: queue, ...labelQuery}).data?.items;
  const clients = useClientNames(vhost);
  const can = usePermissions(vhost);
  const feeds = usePolling(path`feeds/${vhost}`).data?.filter(f => f.topic === queue);
  const partitions = details?.stream.partitions;
  const actions = can('configure', queue) ? actionColumns(vhost, queue, partitions) : [];
  return html`
    <h2>Consumer names</h2>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${Table}
        caption="Consumer names"
        columns=${[...nameColumns(vhost, queue, partitions, findings).filter(Boolean), ...actions]}
        rows=${data}
        id=${o => o.name}
        empty="No offsets are stored. A consumer stores its offset if it has the argument x-stream-consumer-name."
      />
    `}
    ${feeds?.length > 0 && html`<h2>Feeds</h2><${FeedTable} feeds=${feeds} />`}
    <h2>Connected consumers</h2>
    <${Table}
      caption="Connected consumers"
      columns=${consumerColumns(clients)}
      rows=${details?.consumer_details}
      id=${c => c.consumer_id}
      empty=${data?.some(o => o.group) ? 'No AMQP consumer is reading this stream.' : 'No consumer is reading this stream.'}
    />
  `;
}

function ResetDialog({vhost, stream, partitions, stored: o, close}) {
  const [target, setTarget] = useState('first');
  const run = async form => {
    const body =
      target === 'since'
        ? {since: toAPITime(form.get('since'))}
        : {offset: form.get('offset') ?? target, partition: form.get('partition') ?? undefined};
    const url = o.group ? path`groups/${vhost}/${o.name}/offsets/${stream}` : offsetURL(vhost, stream, o);
    await request('PUT', url, {body});
    notify(`Reset the offset of ${o.name}. ${partitions > 1 ? `Its lag was ${o.lag}` : `It was ${o.offset}`}.`);
    refreshAll();
  };
  return html`
    <${Form} title="Reset the offset of ${o.name}?" submitLabel="Reset offset" danger ...${{run, close}}>
      <p id="dialog-text">
        ${partitions > 1
          ? `The lag is ${pluralize(o.lag, 'message')}. Every choice except an offset applies to all ${partitions} partitions.`
          : `The offset is ${formatCount(o.offset)}, which is ${pluralize(o.lag, 'message')} before the end.`} An earlier offset delivers messages again, and a later one skips messages.
      </p>
      <label>
        Continue from <select name="target" onChange=${event => setTarget(event.target.value)}>
          <option value="first">the oldest message</option>
          <option value="next">the end of the stream</option>
          <option value="since">a time</option>
          <option value="offset">an offset</option>
        </select>
      </label>
      ${target === 'since' &&
      html`<label>Time <input name="since" type="datetime-local" step="1" required /></label>`}
      ${target === 'offset' &&
      html`
        <${PartitionSelect} count=${partitions} />
        <label>Offset <input name="offset" type="number" min="0" required /></label>
      `}
    <//>
  `;
}

const confirmDelete = (vhost, stream, partitions, o) =>
  confirm({
    title: `Delete consumer name ${o.name}?`,
    danger: true,
    submitLabel: 'Delete name',
    text: `This permanently deletes ${partitions > 1 ? 'its offsets in all partitions' : `its offset, which is ${formatCount(o.offset)}`}. A consumer that uses the name again starts where its x-stream-offset says. No messages are deleted.`,
    run: async () => {
      await request('DELETE', offsetURL(vhost, stream, o));
      notify(`Deleted consumer name ${o.name}.`);
      refreshAll();
    },
  });
