// This view shows the nodes with their roles and replication lag, and the findings about the
// cluster and its nodes.

import {html} from '../vendor/preact.js';
import {request} from '../api.js';
import {usePolling} from '../polling.js';
import {Badge} from '../components/badge.js';
import {confirm} from '../components/dialog.js';
import {ObjectFindings} from '../components/findings.js';
import {notify} from '../components/notice.js';
import {Table} from '../components/table.js';
import {ErrorMessage} from '../components/error_message.js';
import {hasTag} from '../session.js';
import {useTitle} from '../title.js';
import {formatBytes, formatDuration, formatList, pluralize} from '../format.js';
import {describeTolerance} from './cluster_status.js';

export function Cluster() {
  const {data, error, refresh} = usePolling('cluster');
  const {data: nodes} = usePolling(hasTag('monitoring') ? 'nodes' : null, {
    columns: 'name,mem_used,mem_limit,disk_free,uptime,sockets_used',
  });
  useTitle('Cluster');
  return html`
    <h1>${data ? headline(data) : 'Cluster'}</h1>
    ${data &&
    html`<p class="lead">${data.leader && describeTolerance(data.quorum)} ${replicas(data)}</p>`}
    <${ErrorMessage} error=${error} />
    <${ObjectFindings} kind="cluster" />
    <${ObjectFindings} kind="node" />
    <${Table}
      caption="Nodes"
      columns=${columns(data, refresh)}
      rows=${data?.nodes.map(n => ({...n, ...nodes?.find(m => m.name === n.id)}))}
      id=${n => n.server}
    />
  `;
}

function headline({leader, quorum: q}) {
  if (!leader) return 'The cluster has no leader';
  if (q.voters === 1) return `${leader} is the only voting node`;
  return `${leader} is the leader. ${q.reachable} of ${pluralize(q.voters, 'voting node')} ${q.reachable === 1 ? 'is' : 'are'} reachable.`;
}

const replicas = ({digests, feature_level: level}) =>
  (({
    equal: 'All reachable replicas have the same state.',
    pending: 'A comparison of the replicas is pending.',
    different: 'The replicas have diverged.',
    none: 'The replicas have not been compared yet.',
  })[digests] ?? '') + ` The feature level is ${level}.`;

const columns = (cluster, refresh) => [
  {
    name: 'Node',
    cell: n => html`
      <b>${n.id}</b><span class="narrow muted">${n.http}</span>
      ${(n.sqs || n.sqs_tls) && html`<span class="narrow muted">SQS ${n.sqs ?? n.sqs_tls}</span>`}
    `,
  },
  {
    name: 'State',
    cell: n => html`<${Badge} tone=${toneOf(n)}>${stateOf(n)}<//>`,
  },
  {
    name: 'Lag',
    kind: 'number wide',
    cell: n => (n.behind ? pluralize(n.behind, 'entry', 'entries') : '–'),
  },
  {
    name: 'Memory',
    kind: 'number wide',
    cell: n => (n.mem_used ? html`<${Memory} used=${n.mem_used} limit=${n.mem_limit} />` : '–'),
  },
  {
    name: 'Free disk',
    kind: 'number wide',
    cell: n => (n.disk_free ? formatBytes(n.disk_free) : '–'),
  },
  {
    name: 'Uptime',
    kind: 'number widest',
    cell: n => (n.uptime ? formatDuration(n.uptime / 1000) : '–'),
  },
  {name: 'Version', kind: 'wide', cell: n => n.version || '–'},
  {name: 'Zone data', kind: 'wide', cell: n => html`<${ZoneData} status=${n.zone_data} />`},
  {
    name: 'Addresses',
    kind: 'widest muted nowrap small',
    cell: n =>
      [
        ['AMQP', n.amqp],
        ['AMQPS', n.amqps],
        ['HTTP', n.http],
        ['HTTPS', n.https],
        ['SQS', n.sqs],
        ['SQS (TLS)', n.sqs_tls],
      ]
        .filter(([, address]) => address)
        .map(([protocol, address]) => html`<div>${protocol} ${address}</div>`),
  },
  ...(hasTag() && cluster?.nodes.length > 1
    ? [
        {
          name: html`<span class="sr-only">Actions</span>`,
          kind: 'actions-cell',
          cell: n => html`<${NodeActions} node=${n} cluster=${cluster} refresh=${refresh} />`,
        },
      ]
    : []),
];

function toneOf({state, alarms}) {
  if (state === 'unreachable' || alarms?.length) return 'bad';
  return {leader: 'info', follower: 'good'}[state] ?? 'warning';
}

function stateOf({state, voter, alarms}) {
  return [
    state,
    !voter && 'non-voter',
    alarms?.length && `${formatList(alarms)} ${alarms.length > 1 ? 'alarms' : 'alarm'}`,
  ]
    .filter(Boolean)
    .join(', ');
}

const Memory = ({used, limit}) => html`
  <div>${formatBytes(used)}</div>
  <div class="muted small">of ${formatBytes(limit)}</div>
`;

// ZoneData shows the release and the source of a node's time zone rules. Older nodes report none.
function ZoneData({status}) {
  if (!status) return '–';
  return html`
    <div>${status.release}</div>
    <div class="muted small nowrap" title=${status.path}>${status.source}</div>
  `;
}

function NodeActions({node, cluster, refresh}) {
  const change = async (action, body, notice) => {
    await request('POST', 'cluster/' + action, {body});
    notify(notice);
    refresh();
  };
  const transferLeadership = () =>
    confirm({
      title: `Make ${node.id} the leader?`,
      text: 'Clients stay connected and may see a brief pause.',
      submitLabel: 'Transfer leadership',
      run: () => change('transfer-leader', {to: node.id}, `${node.id} is now the leader.`),
    });
  const unreachable = node.state === 'unreachable';
  const remove = () =>
    confirm({
      title: `Remove ${node.id} from the cluster?`,
      danger: true,
      submitLabel: 'Remove node',
      text: unreachable
        ? 'The node is unreachable. After it is removed, it can rejoin only with an empty data directory.'
        : `The node is running. Its clients will have to reconnect to other nodes, and it can rejoin only with an empty data directory. ${pluralize(cluster.nodes.length - 1, 'node')} will remain.`,
      run: () =>
        change(
          'remove',
          {node: node.server, force: !unreachable},
          `Removed ${node.id} from the cluster.`,
        ),
    });
  return html`
    ${node.state === 'follower' &&
    node.voter &&
    html`
      <button aria-label="Make leader… ${node.id}" onClick=${transferLeadership}>
        Make leader…
      </button>
    `} <button class="danger" aria-label="Remove node… ${node.id}" onClick=${remove}>
      Remove node…
    </button>
  `;
}
