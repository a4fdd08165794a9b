// This view shows which site is active, and how far each standby is behind it.

import {html} from '../vendor/preact.js';
import {usePolling} from '../polling.js';
import {Badge} from '../components/badge.js';
import {ErrorMessage} from '../components/error_message.js';
import {ClusterFindings} from '../components/findings.js';
import {LinkedText, ManualLink} from '../components/manual_link.js';
import {Table} from '../components/table.js';
import {describeSites, hasSites, isStandby} from '../sites.js';
import {formatBytes, formatCount, formatMillis, formatTime} from '../format.js';

export function Sites() {
  const {data, error} = usePolling('cluster');
  const standbys = data?.nodes.filter(isStandby);
  return html`
    <${ErrorMessage} error=${error} />
    ${(hasSites(data) || standbys?.length > 0) &&
    html`
      <p class="lead">${describeSites(data)}</p>
      <${ClusterFindings} tab="sites" />
      <${SiteHistory} cluster=${data} />
      <${Table} caption="Sites" columns=${siteColumns} rows=${sitesOf(data)} id=${s => s.name} />
    `}
    ${standbys?.length > 0 &&
    html`
      <h2>Standbys</h2>
      <${Table} caption="Standbys" columns=${standbyColumns} rows=${standbys} id=${n => n.server} />
      <p class="more">The lag is the age and size of the confirmed work that a standby has not received. A promotion can lose that work.</p>
    `}
    ${standbys?.length === 0 && html`<${NoStandby} />`}
  `;
}

const NoStandby = () => html`
  <section class="card explanation">
    <h2>This cluster has no standby site</h2>
    <p>
      A standby is a node in another region that receives a copy of everything, but serves no clients. If this site is lost, you can promote the standby’s site and continue there.
    </p>
    <p><${ManualLink} page="docs/operations/standby.md#set-up-a-standby-site">Set up a standby site<//></p>
  </section>
`;

function SiteHistory({cluster: {last_switch: last, forks}}) {
  const fork = forks?.at(-1);
  return html`
    ${last?.error &&
    html`
      <p class="callout warning">
        The switch to ${last.to} was undone at ${formatTime(last.at_ms)}: <${LinkedText} text=${last.error} />
      </p>
    `}
    ${fork &&
    html`<p class="lead">The site ${fork.promoted_site} was promoted in place of ${fork.site} at ${formatTime(fork.at_ms)}.</p>`}
  `;
}

const isReachable = node => node.state !== 'unreachable';

// sitesOf lists the active site first.
const sitesOf = cluster =>
  [...Map.groupBy(cluster.nodes, n => n.site)]
    .map(([name, nodes]) => ({name, nodes, role: roleOf(name, cluster)}))
    .sort((a, b) => (a.role === 'standby') - (b.role === 'standby'));

function roleOf(site, cluster) {
  if (site !== cluster.active_site) return 'standby';
  return cluster.fence ? 'fenced' : 'active';
}

const siteColumns = [
  {name: 'Site', cell: s => html`<b class="name">${s.name}</b>`},
  {name: 'Role', cell: s => html`<${Badge} tone=${{active: 'info', fenced: 'bad'}[s.role]}>${s.role}<//>`},
  {name: 'Nodes', kind: 'wide', cell: s => s.nodes.map(n => n.id).join(', ')},
  {
    name: 'Reachable',
    kind: 'number',
    cell: s => `${formatCount(s.nodes.filter(isReachable).length)} of ${formatCount(s.nodes.length)}`,
  },
];

// stateOf returns the tone and the label of a standby's badge.
function stateOf(node) {
  if (!isReachable(node)) return ['warning', 'unreachable'];
  if (node.state === 'candidate') return ['warning', 'no leader'];
  if (node.lag?.needs_snapshot) return ['warning', 'needs a snapshot'];
  if (node.alarms?.length > 0) return ['warning', `${node.alarms.join(' and ')} alarm`];
  return ['good', 'replicating'];
}

function StandbyState({node}) {
  const [tone, label] = stateOf(node);
  return html`<${Badge} tone=${tone}>${label}<//>`;
}

const standbyColumns = [
  {name: 'Node', cell: n => html`<b class="name">${n.id}</b>`},
  {name: 'Site', kind: 'wide', cell: n => n.site},
  {name: 'State', cell: n => html`<${StandbyState} node=${n} />`},
  {
    name: 'Lag',
    kind: 'number',
    cell: ({lag}) => (lag?.known ? `${formatMillis(lag.ms)}, ${formatBytes(lag.bytes)}` : 'unknown'),
  },
];
