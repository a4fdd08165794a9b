// This view has the tabs for the cluster's nodes, sites and backups.

import {html} from '../vendor/preact.js';
import {TabbedSection} from '../components/tabs.js';
import {Backups} from './backups.js';
import {Nodes} from './nodes.js';
import {Sites} from './sites.js';

const tabs = [
  {path: 'cluster', name: 'Nodes', title: 'Cluster', view: Nodes},
  {path: 'cluster/sites', name: 'Sites', view: Sites},
  {path: 'cluster/backups', name: 'Backups', tags: ['monitoring'], view: Backups},
];

export const Cluster = ({names}) =>
  html`<${TabbedSection} name="Cluster" tabs=${tabs} path=${['cluster', ...names].join('/')} />`;
