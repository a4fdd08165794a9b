// This module answers questions about the sites in a response from /api/cluster.

import {formatList, formatTime} from './format.js';

export const isStandby = node => node?.role === 'standby';

// ownNode returns the node that serves the web UI.
export const ownNode = cluster =>
  cluster?.nodes.find(n => n.id === cluster.asked && n.state !== 'unreachable');

// isInactive reports whether that node is read-only.
export const isInactive = cluster => Boolean(cluster?.fence) || isStandby(ownNode(cluster));

export const hasSites = cluster => cluster?.nodes.some(n => n.site && n.site !== 'default');

// isSpare is false for a new node that is about to get a vote.
export const isSpare = (node, cluster) =>
  node.role === 'spare' && cluster.quorum.voters >= cluster.voters_max;

export function describeSites({active_site: active, switch: running, last_switch: last, fence, nodes}) {
  if (fence?.successor) return `The site ${fence.successor.site} has replaced the site ${active}.`;
  const standbySites = [...new Set(nodes.filter(isStandby).map(n => n.site))];
  return [
    `The active site is ${active}.`,
    standbySites.length > 0 ? `There are standbys in ${formatList(standbySites)}.` : 'It has no standby.',
    running && `A switch to ${running.to} is in progress.`,
    !running && last && !last.error && `The last switch finished at ${formatTime(last.at_ms)}.`,
  ]
    .filter(Boolean)
    .join(' ');
}
