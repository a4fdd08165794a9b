// This module fails over to another node when the UI's own node stops responding.

import {outageSince} from './api.js';
import {currentRoute} from './router.js';
import {currentUser} from './session.js';
import {isStandby, ownNode} from './sites.js';
import {store} from './store.js';

// clusterStatus is the latest response from /api/cluster.
export const clusterStatus = store(null);

// failoverOrigin is the origin of a node that responds while the UI's own node does not, or "".
export const failoverOrigin = store('');

const retryIntervalMs = 1_000;
// If the node failed before the prober had loaded, the UI waits this long and then picks a node
// from the last known cluster status.
const guessAfterMs = 2_500;
// A standby is read-only, so the UI looks this long for a node of the active site first.
const standbyAfterMs = 6_000;

let prober = null;
let proberOrigins = '';

// The web UI fails over only to listeners of the scheme that it was loaded with, so that a session
// that began over HTTPS never continues in clear text. /api/cluster has a field for each scheme.
const scheme = location.protocol.slice(0, -1);
const originOf = node => `${scheme}://${node[scheme]}`;
const listening = nodes => nodes.filter(n => n[scheme]);

// nodeURL returns the address of a node's web UI, or "" if this web UI must not link to it.
export const nodeURL = node =>
  node[scheme] && mayGuess(clusterStatus.value.nodes) ? originOf(node) + '/' : '';

// mayGuess reports whether the web UI may pick a node without the worker. Over HTTPS, only a node's
// own address rules out a TLS proxy, which the web UI must not leave.
const mayGuess = nodes =>
  scheme === 'http' || listening(nodes).some(n => new URL(originOf(n)).origin === location.origin);

// Reload the prober when the cluster's nodes change, because the response that delivers it lists
// the origins that it may reach. The old prober stays in use until the new one is ready.
clusterStatus.subscribe(status => {
  const origins = listening(status.nodes).map(originOf).join();
  if (origins === proberOrigins) return;
  proberOrigins = origins;
  const next = new Worker(new URL('./prober.js', import.meta.url));
  // Try again with the next cluster status.
  next.onerror = () => {
    proberOrigins = '';
  };
  next.onmessage = ({data: {ready, node}}) => {
    if (ready) {
      prober?.terminate();
      prober = next;
    } else if (outageSince.value) {
      failoverOrigin.value = node;
    }
  };
});

let timer = 0;
outageSince.subscribe(since => {
  clearInterval(timer);
  failoverOrigin.value = '';
  if (since) {
    probe();
    timer = setInterval(probe, retryIntervalMs);
  }
});

// probe looks for a node that responds. It tries the UI's own node first, because one slow response
// is no reason to fail over.
async function probe() {
  if (document.visibilityState === 'hidden') return;
  try {
    await fetch('healthz', {cache: 'no-store', signal: AbortSignal.timeout(retryIntervalMs)});
    outageSince.value = 0;
    return;
  } catch {
    // The node is down or hangs.
  }
  const {nodes = [], asked} = clusterStatus.value ?? {};
  const takesStandby =
    isStandby(ownNode(clusterStatus.value)) || Date.now() - outageSince.value > standbyAfterMs;
  const others = listening(nodes).filter(n => n.id !== asked && (takesStandby || !isStandby(n)));
  if (prober) prober.postMessage(others.map(originOf));
  else if (mayGuess(nodes) && Date.now() - outageSince.value > guessAfterMs)
    failoverOrigin.value = others.filter(n => n.state !== 'unreachable').map(originOf)[0] ?? '';
}

// failOver opens the current view on another node. The ticket travels in the URL's fragment, and is
// removed from the URL as soon as the page has loaded.
export function failOver(origin) {
  location.replace(
    `${origin}/#ticket=${currentUser.value?.ticket ?? ''}&/${currentRoute.value.text}`,
  );
}

// takeTicket removes the failover ticket from the URL and returns it, or "" if there is none.
export function takeTicket() {
  const [, ticket, route] = /^#ticket=([^&]*)&\/?(.*)$/.exec(location.hash) ?? [];
  if (ticket === undefined) return '';
  history.replaceState(null, '', '#/' + route);
  // replaceState does not fire this event.
  dispatchEvent(new HashChangeEvent('hashchange'));
  return ticket;
}
