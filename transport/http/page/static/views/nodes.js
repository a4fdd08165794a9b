// This view shows the nodes with their roles and replication lag, the findings about the cluster
// and its nodes, and the load on the log.

import {html} from '../vendor/preact.js';
import {request} from '../api.js';
import {usePolling} from '../polling.js';
import {Badge} from '../components/badge.js';
import {confirm} from '../components/dialog.js';
import {ObjectFindings} from '../components/findings.js';
import {LogCharts} from '../components/log_charts.js';
import {notify} from '../components/notice.js';
import {Table} from '../components/table.js';
import {ErrorMessage} from '../components/error_message.js';
import {hasTag} from '../session.js';
import {describeSites, hasSites, isSpare, isStandby, ownNode} from '../sites.js';
import {formatBytes, formatDuration, formatList, formatMillis, pluralize} from '../format.js';
import {describeTolerance} from './cluster_status.js';

export function Nodes() {
  const {data, error, refresh} = usePolling('cluster');
  const {data: nodes} = usePolling(hasTag('monitoring') ? 'nodes' : null, {
    columns: 'name,mem_used,mem_limit,disk_free,uptime,sockets_used',
  });
  return html`
    <h2 class="headline">${data ? headline(data) : ' '}</h2>
    ${data &&
    html`<p class="lead">${data.leader && describeTolerance(data.quorum)} ${replicas(data)}</p>`}
    ${hasSites(data) && html`<p class="lead">${describeSites(data)}</p>`}
    <${ErrorMessage} error=${error} />
    <${ObjectFindings} kind="cluster" />
    <${ObjectFindings} kind="node" />
    <${Table}
      caption="Nodes"
      columns=${columns(data, refresh)}
      rows=${data?.nodes.map(n => ({...n, ...nodes?.find(m => m.name === n.id)}))}
      id=${n => n.server}
    />
    ${hasTag('monitoring') && html`<${LogCharts} />`}
  `;
}

function headline(cluster) {
  const {leader, quorum: q} = cluster;
  if (cluster.fence) return 'The cluster is fenced';
  if (!leader && isStandby(ownNode(cluster))) return 'This standby cannot reach a leader';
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
      <b>${n.id}</b>
      <div class="muted small">${placeOf(n, cluster)}</div>
      <div class="narrow"><${State} node=${n} cluster=${cluster} /></div>
      <span class="narrow muted">${n.http}</span>
      ${(n.sqs || n.sqs_tls) && html`<span class="narrow muted">SQS ${n.sqs ?? n.sqs_tls}</span>`}
      ${(n.kafka || n.kafka_tls) && html`<span class="narrow muted">Kafka ${n.kafka ?? n.kafka_tls}</span>`}
    `,
  },
  {name: 'State', kind: 'wide', cell: n => html`<${State} node=${n} cluster=${cluster} />`},
  {name: 'Lag', kind: 'number wide', cell: n => html`<${Lag} node=${n} />`},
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
        ['Kafka', n.kafka],
        ['Kafka (TLS)', n.kafka_tls],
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

const State = ({node: n, cluster}) => html`
  <${Badge} tone=${toneOf(n)}>${stateOf(n, cluster)}<//>
  ${isStandby(n) && html`<div class="muted small">standby</div>`}
  ${n.lag && html`<span class="narrow muted">${formatMillis(n.lag.ms)} behind</span>`}
`;

const placeOf = ({site, zone}, cluster) => [hasSites(cluster) && site, zone].filter(Boolean).join(', ');

function Lag({node: {lag, behind}}) {
  if (!lag) return behind ? pluralize(behind, 'entry', 'entries') : '–';
  return html`
    <div>${formatMillis(lag.ms)}</div>
    <div class="muted small">${formatBytes(lag.bytes)}</div>
  `;
}

function toneOf(node) {
  const {state, alarms} = node;
  if (state === 'unreachable' || alarms?.length) return isStandby(node) ? 'warning' : 'bad';
  return {leader: 'info', follower: 'good'}[state] ?? 'warning';
}

function roleOf(node, cluster) {
  if (isStandby(node)) return ''; // It has a line of its own.
  return isSpare(node, cluster) ? 'spare' : !node.voter && 'non-voter';
}

function stateOf(node, cluster) {
  const {state, alarms} = node;
  // Standbys and fenced nodes do not stand for election.
  const isWaiting = state === 'candidate' && (isStandby(node) || cluster.fence);
  return [
    isWaiting ? 'no leader' : state,
    roleOf(node, cluster),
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
        : isStandby(node)
          ? 'The standby is running. It will stop receiving the log, and it can rejoin only with an empty data directory.'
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
    !isStandby(node) &&
    html`
      <button aria-label="Make leader… ${node.id}" onClick=${transferLeadership}>
        Make leader…
      </button>
    `} <button class="danger" aria-label="Remove node… ${node.id}" onClick=${remove}>
      Remove node…
    </button>
  `;
}
