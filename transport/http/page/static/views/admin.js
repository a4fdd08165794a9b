// This view has the tabs for users, virtual hosts, access keys, policies, definitions and the audit
// log.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {AccessKeys} from '../components/access_keys.js';
import {Audit} from '../components/audit.js';
import {Definitions} from '../components/definitions.js';
import {Policies} from '../components/policies.js';
import {User, Users} from '../components/users.js';
import {VHosts} from '../components/vhosts.js';
import {hasTag} from '../session.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';

// A tab with tags is shown only to administrators and to users who have one of those tags.
const tabs = [
  {segment: 'users', name: 'Users', tags: [], view: Users},
  {segment: 'vhosts', name: 'Virtual hosts', view: VHosts},
  {segment: 'access-keys', name: 'Access keys', view: AccessKeys},
  {segment: 'policies', name: 'Policies', tags: ['policymaker'], view: Policies},
  {segment: 'definitions', name: 'Definitions', tags: [], view: Definitions},
  {segment: 'audit', name: 'Audit log', tags: ['monitoring'], view: Audit},
];

export function Admin() {
  const {
    segments: [, segment],
  } = useStore(currentRoute);
  const visibleTabs = tabs.filter(t => !t.tags || hasTag(...t.tags));
  const {view: View, name} = visibleTabs.find(t => t.segment === segment) ?? visibleTabs[0];
  useTitle(name);
  return html`
    <h1>Administration</h1>
    <nav class="tabs" aria-label="Administration sections">
      ${visibleTabs.map(
        t => html`
          <a
            href=${routeURL(['admin', t.segment])}
            aria-current=${t.view === View ? 'page' : undefined}
          >
            ${t.name}
          </a>
        `,
      )}
    </nav>
    <${View} />
  `;
}

export const UserView = ({names: [, name]}) => html`<${User} name=${name} />`;
