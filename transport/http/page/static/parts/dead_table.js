// Dead letters by where they failed, and why.

import {html} from '../vendor/preact.js';
import {to} from '../address.js';
import {mayMove, useRights} from '../rights.js';
import {count, many, moment, reason} from '../words.js';
import {askToMove} from './move_dialog.js';
import {Table} from './table.js';

const rest = '…'; // the group of all that have no place of their own

// filterOf means the messages of a group that fit a filter.
const filterOf = (g, filter) => ({...filter, died_in: g.died_in, reason: g.reason, failure_is: g.failure === rest ? undefined : g.failure});

const address = (g, filter) => to(['queues', g.vhost, g.queue], filterOf(g, filter));

const replay = (g, filter) => askToMove('replay', g.vhost, g.queue, filterOf(g, filter));

const Why = ({group: g}) => g.failure ? html`${g.failure} <span class="soft">(${reason(g.reason)})</span>` : reason(g.reason);

// told is a group for those who hear a link or a button without its row.
const told = g => `${many(g.count, 'message')} of ${g.died_in}: ${g.failure || reason(g.reason)}`;

const columns = (may, filter) => [
  {name: 'Messages', kind: 'count', cell: g => html`<a class="bad" href=${address(g, filter)} aria-label="Look at ${told(g)}">${count(g.count)}</a>`},
  {name: 'Failed in', cell: g => html`<a class="name" href=${address(g, filter)}>${g.died_in}</a>${g.vhost !== '/' && html` <span class="soft">in ${g.vhost}</span>`}<span class="narrow"><${Why} group=${g} /></span>`},
  {name: 'Why', kind: 'wide why', cell: g => html`<${Why} group=${g} />`},
  {name: 'First', kind: 'number wide', cell: g => moment(g.first)},
  {name: 'Last', kind: 'number wide', cell: g => moment(g.last)},
  {name: html`<span class="heard">What to do</span>`, kind: 'count', cell: g => g.failure !== rest && mayMove(may, g.queue) && html`<button onClick=${() => replay(g, filter)} aria-label="Replay… ${told(g)}">Replay…</button>`},
];

export function DeadTable({groups, filter}) {
  const may = useRights(); // in any virtual host: a node that refuses says so before anything is confirmed
  return html`<${Table} caption="Dead letters by queue and reason" columns=${columns(may, filter)} rows=${groups} id=${g => [g.vhost, g.queue, g.died_in, g.reason, g.failure].join('\n')} empty=${Object.keys(filter ?? {}).length ? 'Nothing that failed fits the filter.' : 'No message has failed for good.'} />`;
}
