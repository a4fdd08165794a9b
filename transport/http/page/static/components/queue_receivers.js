// This component lists the SQS clients that have recently received messages from a queue.

import {html} from '../vendor/preact.js';
import {formatCount, formatList, formatRelativeTime, formatTime, pluralize} from '../format.js';
import {formatDelay} from './retry_defaults.js';
import {Table} from './table.js';

function lastReceive(r) {
  if (r.waiting_polls > 0) return 'waiting now';
  return r.last_receive_at ? formatRelativeTime(r.last_receive_at) : '–';
}

const columns = [
  {
    name: 'Receiver',
    cell: r => html`
      <b class="name"><bdi>${r.user}</bdi></b>
      <span class="note">from ${r.peer_host}</span>
      <span class="narrow muted small">through ${formatList(r.nodes)}</span>
      <span class="narrow muted small">last receive: ${lastReceive(r)}</span>
    `,
  },
  {
    name: 'Client and key',
    kind: 'widest',
    cell: r => html`
      <bdi>${r.user_agent || '–'}</bdi>
      ${r.access_key_id && html`<code class="note">${r.access_key_id}</code>`}
    `,
  },
  {name: 'Through', kind: 'wide', cell: r => r.nodes.join(', ')},
  {
    name: 'Last receive',
    kind: 'wide',
    cell: r => html`
      ${lastReceive(r)}
      <span class="note">
        ${r.last_message_at ? `last message ${formatRelativeTime(r.last_message_at)}` : 'no message yet'}
      </span>
    `,
  },
  {
    name: 'Visibility timeout',
    kind: 'number wide',
    cell: r => {
      if (!r.last_receive_at) return '–';
      return r.visibility_timeout ? formatDelay(r.visibility_timeout * 1000) : '0 s';
    },
  },
  {name: 'Received', kind: 'number', cell: r => formatCount(r.messages_received)},
  {name: 'Deleted', kind: 'number', cell: r => formatCount(r.messages_deleted)},
  {name: 'Counted since', kind: 'number widest', cell: r => formatTime(r.counted_since)},
];

// Receivers takes the field "sqs" of a queue.
export function Receivers({sqs}) {
  const {receivers, hidden_receivers: hidden, unreported_nodes: unreported} = sqs;
  return html`
    <h2>SQS receivers in the last hour</h2>
    ${(receivers.length > 0 || hidden === 0) &&
    html`
      <${Table}
        caption="SQS receivers"
        columns=${columns}
        rows=${receivers}
        id=${r => receivers.indexOf(r)}
        empty="The nodes know of no SQS client that has polled this queue in the last hour. Check that your workers are running, and that their access key belongs to this virtual host."
      />
    `}
    ${hidden > 0 &&
    html`
      <p class="callout">
        This queue has ${pluralize(hidden, 'receiver')} of other users. To see them, you need the tag monitoring.
      </p>
    `}
    ${unreported.length > 0 &&
    html`
      <p class="callout warning">
        The receivers on ${formatList(unreported)} are unknown. A node does not report them if it is unreachable or runs an earlier version.
      </p>
    `}
  `;
}
