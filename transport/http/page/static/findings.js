// This module fetches findings and says where each one leads. The node decides what is wrong, so
// the web UI can show a code that it has never seen.

import {path} from './api.js';
import {usePolling} from './polling.js';
import {routeURL} from './router.js';

// isProblem reports whether a finding, or a count of findings, is more than a note.
export const isProblem = ({severity}) => severity !== 'info';

export const toneOf = ({severity}) => ({info: 'info', critical: 'bad'})[severity] ?? 'warning';

// useFindings polls one page of findings. The parameters are the API's, plus vhost.
export const useFindings = ({vhost, ...query}) =>
  usePolling(vhost ? path`findings/${vhost}` : 'findings', {page: 1, ...query});

// labelQuery asks for the labels of as many findings as fit on a page.
export const labelQuery = {page_size: 500, columns: 'code,severity,label,vhost,name,part'};

// placeOf returns the URL of the view that shows most about a finding. If that is a part of the
// object's page, title names it.
export function placeOf(f) {
  const {kind, vhost, name, evidence: e} = f;
  if (kind === 'vhost') return {url: routeURL(['admin', 'vhosts'])};
  if (['exchange', 'schedule', 'feed', 'group'].includes(kind))
    return {url: routeURL([kind + 's', vhost, name])};
  if (kind !== 'queue' && kind !== 'stream') return {url: routeURL(['cluster'])};
  const page = [kind + 's', vhost, name];
  const tab = title => ({title, url: routeURL([...page, title])});
  const jobs = state => ({title: state + ' messages', url: routeURL(page, {state})});
  if (f.code === 'dead_letters') return {title: 'dead letters', url: routeURL(['dead'], {died_in: name})};
  if (f.code === 'topic_compacted') return tab('partitions');
  if (f.code === 'postponed') return jobs('postponed');
  if (e.retrying > 0) return jobs('retrying');
  if ('key' in e || 'keys' in e) return tab('keys');
  if ('consumer_tag' in e || 'receives' in e || 'lag' in e) return tab('consumers');
  if ('limit' in e || 'settings' in e) return tab('settings');
  if ('topic' in e) return tab('bindings');
  return {url: routeURL(page)};
}
