// The messages of a queue that fit the filter. Looking changes nothing.

import {html, useState} from '../vendor/preact.js';
import {delayedIn, here, refine, to} from '../address.js';
import {path} from '../ask.js';
import {filterOf, filters} from '../filters.js';
import {useLive} from '../live.js';
import {mayMove, useRights} from '../rights.js';
import {useStore} from '../store.js';
import {moment, reason, span} from '../words.js';
import {Compare} from './compare.js';
import {FilterBar} from './filter_bar.js';
import {askToMove} from './move_dialog.js';
import {Brief} from './payload.js';
import {Priorities} from './priorities.js';
import {Table} from './table.js';
import {Trouble} from './trouble.js';

const stateWords = {ready: 'ready', delayed: 'delayed', unacked: 'with a consumer'};

export const stateOf = m => m.state === 'delayed' ? `delayed until ${moment(m.due)}` : stateWords[m.state];

// ofDead are the columns of what failed for good, ofWaiting of what is in a delayed exchange, ofOthers of all else.
const ofDead = [
  {name: 'Failed in', kind: 'wide', cell: m => html`<bdi>${m.way.at(0)?.queue}</bdi>`},
  {name: 'Why', kind: 'why', cell: m => html`<bdi>${whyDead(m)}</bdi>`},
  {name: 'Age', kind: 'number', cell: m => span(m.age)},
];
const ofWaiting = [
  {name: 'Due', cell: m => moment(m.due)},
  {name: 'Routing key', kind: 'wide', cell: m => html`<bdi>${m.routing_key}</bdi>`},
];
const ofOthers = [
  {name: 'State', kind: 'wide', cell: stateOf},
  {name: 'Age', kind: 'number', cell: m => span(m.age)},
  {name: 'Priority', kind: 'number wide', cell: m => m.priority},
  {name: 'Failures', kind: 'number wide', cell: m => m.failure ? html`${m.failures}: <bdi>${m.failure}</bdi>` : m.failures || '–'},
  {name: 'Routing key', kind: 'wide', cell: m => html`<bdi>${m.routing_key}</bdi>`},
];

// whyDead is what the consumer said, or the reason.
export const whyDead = m => m.properties.headers?.['x-failure-reason'] ?? reason(m.way.at(-1)?.reason);

const columnsOf = (vhost, queue, filter, messages) => [
  {name: 'Message', kind: 'message', cell: m => html`<a href=${to(['queues', vhost, queue, 'messages', m.id], filter)}><${Brief} message=${m} /></a>`},
  ...queue.startsWith(delayedIn) ? ofWaiting : messages?.length && messages.every(m => m.way) ? ofDead : ofOthers,
];

// Acts are the buttons that fit what is there.
export function Acts({vhost, queue, filter, messages}) {
  const may = useRights(vhost), sends = mayMove(may, queue);
  return html`
    ${sends && messages.some(m => m.way) && html`<button class="main" onClick=${() => askToMove('replay', vhost, queue, filter)}>Replay…</button>`}
    ${sends && messages.some(m => m.state === 'delayed') && html`<button onClick=${() => askToMove('hurry', vhost, queue, filter)}>Deliver now…</button>`}
    ${sends && html`<button onClick=${() => askToMove('move', vhost, queue, filter)}>Move…</button>`}
    ${may('read', queue) && html`<button onClick=${() => askToMove('delete', vhost, queue, filter)}>Delete…</button>`}`;
}

export function Messages({vhost, queue}) {
  const {query} = useStore(here);
  const filter = filterOf(query), after = query.get('after');
  const {data, error} = useLive(path`queues/${vhost}/${queue}/messages`, {...filter, after, limit: 50, truncate: 200});
  const narrowed = filters.some(f => filter[f.name]) || filter.state;
  const [compares, compare] = useState(false);
  return html`
    ${!narrowed && !queue.startsWith(delayedIn) && html`<${Priorities} vhost=${vhost} queue=${queue} />`}
    <${FilterBar} oneState=${queue.startsWith(delayedIn)} />
    ${data?.messages.length > 0 && html`<div class="bulk">
      <span class="soft">${narrowed ? 'All that fit:' : 'All messages:'}</span>
      <${Acts} vhost=${vhost} queue=${queue} filter=${filter} messages=${data.messages} />
      <button aria-pressed=${compares} onClick=${() => compare(!compares)}>Compare headers</button>
    </div>
    ${compares && html`<${Compare} vhost=${vhost} queue=${queue} filter=${filter} />`}`}
    <${Trouble} error=${error} />
    <${Table} caption="Messages: those that are ready in the order of delivery, then the others as they came" columns=${columnsOf(vhost, queue, filter, data?.messages)} rows=${data?.messages} id=${m => m.id}
      empty=${narrowed ? 'No message fits the filter.' : 'The queue is empty.'} />
    ${(after || data?.next) && html`<nav class="pages" aria-label="Pages">
      ${after && html`<button onClick=${() => refine({after: undefined})}>To the first</button>`}
      ${data?.next && html`<button onClick=${() => refine({after: data.next})}>Next</button>`}
    </nav>`}`;
}
