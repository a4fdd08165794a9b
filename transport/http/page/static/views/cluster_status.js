// This component shows the cluster's health in one line above every view, or its warnings if it has
// any.

import {html, useEffect} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {outageSince} from '../api.js';
import {usePolling} from '../polling.js';
import {clusterStatus} from '../failover.js';
import {useStore} from '../store.js';
import {pluralize, toSentence} from '../format.js';

export function ClusterStatus() {
  const {data} = usePolling('cluster');
  const {
    segments: [section],
  } = useStore(currentRoute);
  const outage = useStore(outageSince);
  useEffect(() => {
    if (data) clusterStatus.value = data;
  }, [data]);
  // role="status" makes screen readers announce changes.
  return html`
    <div role="status">
      ${data && !outage
        ? html`<${State} of=${data} hideWarnings=${section === 'cluster'} />`
        : html`<p class="cluster"> </p>`}
    </div>
  `;
}

function State({of: data, hideWarnings}) {
  if (data.warnings.length === 0)
    return html`<p class="cluster good"><a href="#/cluster">${healthySummary(data)}</a></p>`;
  // The cluster view shows the warnings as findings, with advice.
  if (hideWarnings) return null;
  return html`
    <ul class="cluster ${data.warnings.every(isAboutStandby) ? 'warning' : 'bad'}">
      ${data.warnings.map(
        w => html`<li key=${w.code + w.node}><a href="#/cluster">${formatWarning(w)}</a></li>`,
      )}
    </ul>
  `;
}

// These warnings do not affect the clients of the active site.
const isAboutStandby = ({code}) => code.startsWith('standby_');

function healthySummary({leader, nodes, quorum}) {
  if (nodes.length === 1) return `The cluster is healthy. ${leader} is its only node.`;
  return `All ${nodes.length} nodes are healthy, and ${leader} is the leader. ${describeTolerance(quorum)}`;
}

export const describeTolerance = ({may_fail: n}) =>
  n > 0
    ? `The cluster tolerates ${pluralize(n, 'node failure')}.`
    : 'The cluster cannot tolerate a node failure.';

// formatWarning turns a warning into a sentence, without capitalizing a node's name.
const formatWarning = ({node, text}) =>
  node && text.startsWith(node) ? text + '.' : toSentence(text);
