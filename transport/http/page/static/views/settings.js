// This view has the tabs for routing, policies, virtual hosts, users, access keys, definitions and
// the audit log.

import {html} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {AccessKeys} from '../components/access_keys.js';
import {Audit} from '../components/audit.js';
import {Definitions} from '../components/definitions.js';
import {Policies} from '../components/policies.js';
import {TabbedSection} from '../components/tabs.js';
import {User, Users} from '../components/users.js';
import {VHosts} from '../components/vhosts.js';
import {hasTag} from '../session.js';
import {useStore} from '../store.js';
import {Exchanges} from './exchanges.js';

const tabs = [
  {path: 'exchanges', name: 'Routing', view: Exchanges},
  {path: 'admin/policies', name: 'Policies', tags: ['policymaker'], view: Policies},
  {path: 'admin/vhosts', name: 'Virtual hosts', view: VHosts},
  {path: 'admin/users', name: 'Users', tags: [], view: Users},
  {path: 'admin/access-keys', name: 'Access keys', view: AccessKeys},
  {path: 'admin/definitions', name: 'Definitions', tags: [], view: Definitions},
  {path: 'admin/audit', name: 'Audit log', tags: ['monitoring'], view: Audit},
];

export function Settings() {
  const {segments} = useStore(currentRoute);
  const path = segments.join('/');
  // Links to #/admin are meant for the users, or for the virtual hosts if the user may not see those.
  const adminPath = hasTag() ? 'admin/users' : 'admin/vhosts';
  return html`<${TabbedSection} name="Settings" tabs=${tabs} path=${path === 'admin' ? adminPath : path} />`;
}

export const UserView = ({names: [, name]}) => html`<${User} name=${name} />`;
