// This component tells the user that the node is a standby or is fenced, and therefore read-only.

import {html} from '../vendor/preact.js';
import {clusterStatus, nodeURL} from '../failover.js';
import {isInactive, isStandby, ownNode} from '../sites.js';
import {useStore} from '../store.js';

export function SiteBanner() {
  const cluster = useStore(clusterStatus);
  if (!isInactive(cluster)) return null;
  return html`
    <aside class="site-banner ${cluster.fence ? 'fenced' : ''}" aria-label="Site">
      ${cluster.fence ? html`<${Fenced} ...${cluster.fence} />` : html`<${Standby} cluster=${cluster} />`}
    </aside>
  `;
}

const Fenced = ({successor}) => html`
  <b>This cluster is fenced${successor ? `, because the site ${successor.site} was promoted` : ''}.</b>
  ${' '}It serves no clients and accepts no changes. <a href="#/cluster">See what to do next</a>
`;

function Standby({cluster}) {
  const {id, site} = ownNode(cluster);
  const active = cluster.nodes.find(n => !isStandby(n) && n.state !== 'unreachable' && nodeURL(n));
  return html`
    <b>${id} is a standby in the site ${site}.</b>
    ${' '}It serves no clients and accepts no changes.${' '}
    ${active
      ? html`<a href=${nodeURL(active)}>Open the active site ${cluster.active_site}</a>`
      : `The active site is ${cluster.active_site}.`}
  `;
}
