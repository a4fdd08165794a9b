// One message, whole.

import {html, useState} from '../vendor/preact.js';
import {delayedIn, here, to} from '../address.js';
import {path} from '../ask.js';
import {filterOf} from '../filters.js';
import {useLive} from '../live.js';
import {askToEdit} from '../parts/edit_copy.js';
import {isOurs} from '../parts/headers.js';
import {isJSON} from '../parts/json.js';
import {Acts, stateOf, whyDead} from '../parts/messages.js';
import {Payload} from '../parts/payload.js';
import {Trouble} from '../parts/trouble.js';
import {Values} from '../parts/values.js';
import {mayMove, useRights} from '../rights.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {bytes, many, moment, reason, span} from '../words.js';

const shownBytes = 64 << 10; // of the body

export function Message({names: [vhost, queue, , id]}) {
  const {data, error} = useLive(path`queues/${vhost}/${queue}/messages`, {id, limit: 1, truncate: shownBytes}, {every: 60_000});
  const m = data?.messages[0];
  useTitle(`Message ${id}`);
  const may = useRights(vhost);
  const {query} = useStore(here); // the filter of the list that one comes from
  return html`
    <p class="crumb"><a href=${to(['queues', vhost, queue], filterOf(query))}>← <bdi>${queue}</bdi></a></p>
    <div class="head"><h1>Message ${id}</h1>${m && html`<div class="acts">
      <${Acts} vhost=${vhost} queue=${queue} filter=${{id}} messages=${[m]} />
      ${m.state !== 'unacked' && !queue.startsWith(delayedIn) && mayMove(may, queue) && html`<button onClick=${() => askToEdit(vhost, queue, m, m.payload_bytes <= shownBytes)}>Edit…</button>`}
    </div>`}</div>
    <${Trouble} error=${error} />
    ${data && !m && html`<p class="empty">It is no longer in this queue: consumed, or moved, and then it has another id.</p>`}
    ${m && html`<p class="lead">${(m.way || m.failure) && html`<b class="bad"><bdi>${m.way ? whyDead(m) : m.failure}</bdi></b><br />`}${summary(m)}</p>
      ${m.way?.length > 0 && html`<${Way} way=${m.way} />`}
      <${Body} message=${m} where=${path`queues/${vhost}/${queue}/messages/${id}`} />
      <${Headers} of=${m.properties.headers ?? {}} />
      <h2>Properties</h2><${Values} of=${{exchange: m.exchange || '(default)', routing_key: m.routing_key, ...m.properties, headers: undefined}} />`}`;
}

function summary(m) {
  const state = m.state === 'unacked' ? `held by ${m.consumer_tag} for ${span(m.held_for)}` : stateOf(m);
  return [`It is ${state}`, m.age !== null && `came ${span(m.age)} ago`, !m.way && `has priority ${m.priority}`, m.deliveries > 0 && `was delivered ${many(m.deliveries, 'time')}`, m.failures > 0 && `failed ${many(m.failures, 'time')}`].filter(Boolean).join(', ') + '.';
}

// Headers has those that somebody sent before those that the broker added.
function Headers({of}) {
  const [theirs, ours] = [false, true].map(ours => Object.fromEntries(Object.entries(of).filter(([name]) => isOurs(name) === ours)));
  return html`<h2>Headers</h2><${Values} of=${theirs} empty="none" />
    ${Object.keys(ours).length > 0 && html`<details><summary>The broker's own</summary><${Values} of=${ours} /></details>`}`;
}

const Way = ({way}) => html`<ol class="way" aria-label="Its way">${way.map(w => html`<li><b><bdi>${w.queue}</bdi></b> ${reason(w.reason)}${w.count > 1 ? `, ${w.count} times` : ''} <span class="soft">${moment(w.last)}</span></li>`)}</ol>`;

function Body({message: m, where}) {
  const [tidy, setTidy] = useState(true);
  const whole = m.payload_bytes <= shownBytes, json = whole && m.payload_encoding === 'string' && isJSON(m.payload);
  return html`<div class="head"><h2>Body <span class="soft">${bytes(m.payload_bytes)}</span></h2>
    <div class="acts">
      ${json && html`<button aria-pressed=${!tidy} onClick=${() => setTidy(!tidy)}>As it was sent</button>`}
      ${m.payload_bytes > 0 && html`<a class="button" href=${'api/' + where + '/body'} download>Download</a>`}
    </div></div>
    ${m.payload_bytes === 0 ? html`<p class="empty">It is empty.</p>` : html`<${Payload} payload=${m.payload} encoding=${m.payload_encoding} tidy=${json && tidy} />`}
    ${!whole && html`<p class="soft">This is the beginning. Download it for the rest.</p>`}`;
}
