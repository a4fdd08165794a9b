// This component shows the cluster's health in one line above every view, or its warnings if it has
// any.

import {html, useEffect} from '../vendor/preact.js';
import {outageSince} from '../api.js';
import {usePolling} from '../polling.js';
import {clusterStatus} from '../failover.js';
import {clusterURLOf} from '../findings.js';
import {LinkedText} from '../components/manual_link.js';
import {useStore} from '../store.js';
import {pluralize, toSentence} from '../format.js';

export function ClusterStatus() {
  // The request is slow when a node is in trouble, which is when this line must be up to date.
  const {data} = usePolling('cluster', {}, {intervalMaxMs: 10_000});
  const outage = useStore(outageSince);
  useEffect(() => {
    if (data) clusterStatus.value = data;
  }, [data]);
  // role="status" makes screen readers announce changes.
  return html`
    <div role="status">
      ${data && !outage
        ? html`<${State} of=${data} />`
        : html`<p class="cluster"> </p>`}
    </div>
  `;
}

function State({of: data}) {
  if (data.warnings.length === 0)
    return html`<p class="cluster good"><a href="#/cluster">${healthySummary(data)}</a></p>`;
  return html`
    <ul class="cluster ${data.warnings.every(isAboutStandby) ? 'warning' : 'bad'}">
      ${data.warnings.map(
        w => html`<li key=${w.code + w.node}><${LinkedText} text=${formatWarning(w)} url=${clusterURLOf(w)} /></li>`,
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
