// This module fetches findings and says where each one leads. The node decides what is wrong, so
// the web UI can show a code that it has never seen.

import {path} from './api.js';
import {batchListURL, batchURL} from './batches.js';
import {usePolling} from './polling.js';
import {routeURL, segmentsOf} from './router.js';
import {hasTag} from './session.js';

// isProblem reports whether a finding, or a count of findings, is more than a note.
export const isProblem = ({severity}) => severity !== 'info';

export const toneOf = ({severity}) => ({info: 'info', critical: 'bad'})[severity] ?? 'warning';

// useFindings polls one page of findings. The parameters are the API's, plus vhost.
export const useFindings = ({vhost, ...query}) => usePolling(findingsPath(vhost), {page: 1, ...query});

const findingsPath = vhost => (vhost ? path`findings/${vhost}` : 'findings');

// useFindingRows is like useFindings, but a page has only the first of the findings that are folded,
// and a cause only as a part of its effect. During an upgrade, a load balancer can pass the request
// to a node that refuses to fold.
export function useFindingRows({vhost, ...query}, {folds = true} = {}) {
  const folded = useFindings({vhost, ...query, folded: folds});
  const isRefused = folded.error?.status === 400;
  const plain = usePolling(isRefused ? findingsPath(vhost) : null, {page: 1, ...query});
  return isRefused ? plain : folded;
}

// nameOf returns the name of a finding's object. The usual virtual host, /, needs an explanation.
export const nameOf = ({kind, name}) => (kind === 'vhost' ? `virtual host ${name}` : name);

// countOf adds up counts of findings, or of groups of dead letters.
export const countOf = counts => counts.reduce((sum, c) => sum + c.count, 0);

// clusterTabOf returns the tab of the cluster's page that is about a finding or a warning, or
// undefined if that is the list of nodes.
export function clusterTabOf({code}) {
  if (code.startsWith('backup_') && hasTag('monitoring')) return 'backups';
  return /^(standby|switch)_/.test(code) ? 'sites' : undefined;
}

export const clusterURLOf = f => routeURL(['cluster', clusterTabOf(f)].filter(Boolean));

// labelQuery asks for the labels of as many findings as fit on a page.
export const labelQuery = {page_size: 500, columns: 'code,severity,label,vhost,name,part'};

// placeOf returns the URL of the view that shows most about a finding. If that is a part of the
// object's page, title names it. If it is the page of another object, name and vhost identify that
// object.
export function placeOf(f) {
  const {kind, name, evidence: e = {}} = f; // A cause has no evidence.
  if (f.code === 'batch_unsealed' || f.code === 'batch_stalled') return placeOfBatch(name, e.batch);
  const page = pageOf(f);
  if (page[0] === 'cluster') return {url: clusterURLOf(f)};
  if (kind !== 'queue' && kind !== 'stream') return {url: routeURL(page)};
  const tab = title => ({title, url: routeURL([...page, title])});
  const jobs = state => ({title: state + ' messages', url: routeURL(page, {state})});
  if (f.code === 'dead_letters') return {title: 'dead letters', url: routeURL(['dead'], {died_in: name})};
  if (f.code === 'topic_compacted' || f.code === 'compaction_held' || e.cause === 'transaction')
    return tab('partitions');
  if (f.code === 'postponed') return jobs('postponed');
  if (e.retrying > 0) return jobs('retrying');
  if ('key' in e || 'keys' in e) return tab('keys');
  if ('consumer_tag' in e || 'receives' in e || 'lag' in e) return tab('consumers');
  if ('limit' in e || 'settings' in e) return tab('settings');
  if ('topic' in e) return tab('bindings');
  return {url: routeURL(page)};
}

// A finding about batches belongs to their virtual host. It names the batch that has been unchanged
// the longest, if the user may see that one.
const placeOfBatch = (vhost, name) =>
  name ? {vhost, name, url: batchURL({vhost, name})} : {url: batchListURL({vhost, state: 'active'})};

// pageOf returns the segments of the URL of a finding's object. During an upgrade, a load balancer
// can pass the request to a node before version 0.6.0, which sends no path.
function pageOf(f) {
  if (f.path) return segmentsOf(f.path);
  if (f.kind === 'vhost') return ['admin', 'vhosts'];
  return f.vhost ? [f.kind + 's', f.vhost, f.name] : ['cluster'];
}
