// What waits in a queue by priority, where there is more than one.

import {html} from '../vendor/preact.js';
import {refine} from '../address.js';
import {path} from '../ask.js';
import {useLive} from '../live.js';
import {count, span} from '../words.js';

const shown = 8;

export function Priorities({vhost, queue}) {
  const {data} = useLive(path`queues/${vhost}/${queue}/priorities`, {}, {every: 30_000}); // it looks at every message
  const levels = data?.priorities ?? [];
  if (levels.length < 2) return null;
  const most = Math.max(...levels.map(l => l.messages_ready));
  return html`<table class="bars">
    <caption class="heard">Ready messages by priority</caption>
    <thead class="heard"><tr><th scope="col">Priority</th><th scope="col">Ready</th><th scope="col">The oldest waits for</th></tr></thead>
    <tbody>${levels.slice(0, shown).map(l => html`<tr key=${l.priority}>
      <th scope="row"><button class="quiet" title="Only these" onClick=${() => refine({priority: l.priority, after: undefined})}>Priority ${l.priority}</button></th>
      <td><meter aria-hidden="true" min="0" max=${most} value=${l.messages_ready}></meter> ${count(l.messages_ready)}</td>
      <td class="soft">the oldest waits for ${span(l.oldest_message_age)}</td></tr>`)}</tbody>
  </table>
  ${levels.length > shown && html`<p class="soft">and ${count(levels.length - shown)} lower priorities</p>`}`;
}
