// This module answers questions about the sites in a response from /api/cluster.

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
