// These components list feeds with their state and lag, and pause and resume them.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {path, request} from '../api.js';
import {refreshAll} from '../polling.js';
import {formatCount, toSentence} from '../format.js';
import {Badge} from './badge.js';
import {notify, notifyError} from './notice.js';
import {Table} from './table.js';
import {LinkedText} from './manual_link.js';

export const feedPath = f => path`feeds/${f.vhost}/${f.name}`;

const tones = {running: 'good', blocked: 'warning', failing: 'bad'};

export const FeedState = ({feed: f}) => html`<${Badge} tone=${tones[f.state]}>${f.state}<//>`;

export const FeedTopic = ({feed: f}) =>
  html`<a href=${routeURL(['streams', f.vhost, f.topic])}><bdi>${f.topic}</bdi></a>`;

export const FeedDestination = ({feed: f}) =>
  f.exchange
    ? html`exchange <a href=${routeURL(['exchanges', f.vhost, f.exchange])}><bdi>${f.exchange}</bdi></a>`
    : html`queue <a href=${routeURL(['queues', f.vhost, f.queue])}><bdi>${f.queue}</bdi></a>`;

export function FeedToggle({feed: f}) {
  const label = f.paused ? 'Resume' : 'Pause';
  const toggle = async () => {
    await request('POST', feedPath(f) + '/actions', {body: {action: label.toLowerCase()}});
    notify(`${label}d feed ${f.name}.`);
    refreshAll();
  };
  return (
    f.can_change &&
    html`<button aria-label="${label} ${f.name}" onClick=${() => toggle().catch(notifyError)}>${label}</button>`
  );
}

const columns = [
  {
    name: 'Feed',
    kind: 'subject',
    cell: f => html`
      <a class="name" href=${routeURL(['feeds', f.vhost, f.name])}><bdi>${f.name}</bdi></a>
      ${f.vhost !== '/' && html` <span class="muted">in ${f.vhost}</span>`} <${FeedState} feed=${f} />
      ${f.reason && html`<div class="note"><${LinkedText} text=${toSentence(f.reason)} /></div>`}
    `,
  },
  {name: 'Topic', kind: 'wide', cell: f => html`<${FeedTopic} feed=${f} />`},
  {name: 'Destination', kind: 'wide', cell: f => html`<${FeedDestination} feed=${f} />`},
  {name: 'Lag', kind: 'number', cell: f => formatCount(f.lag)},
  {name: 'Jobs', kind: 'number wide', cell: f => formatCount(f.jobs)},
  {
    name: html`<span class="sr-only">Actions</span>`,
    kind: 'actions-cell',
    cell: f => html`<${FeedToggle} feed=${f} />`,
  },
];

export const FeedTable = ({feeds, empty}) =>
  html`<${Table} caption="Feeds" columns=${columns} rows=${feeds} id=${feedPath} empty=${empty} />`;
