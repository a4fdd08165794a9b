// This dialog creates a feed.

import {html, useState} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {ensureAbsent, request} from '../api.js';
import {usePolling} from '../polling.js';
import {hasTag, isStoredUser} from '../session.js';
import {toAPITime} from '../streams.js';
import {Form, openDialog} from './dialog.js';
import {feedPath} from './feed_table.js';
import {notify} from './notice.js';
import {TextInput} from './text_input.js';
import {VHostSelect} from './vhost_select.js';

export const openNewFeedDialog = () => openDialog(NewFeed);

function NewFeed({close}) {
  const [chosenVHost, setChosenVHost] = useState();
  const vhosts = usePolling('vhosts', {columns: 'name'}, {intervalMs: 60_000}).data;
  const vhost = chosenVHost ?? vhosts?.[0]?.name;
  const noteVHost = ({target}) => target.name === 'vhost' && setChosenVHost(target.value);
  return html`
    <${Form} title="New feed" submitLabel="Create feed" run=${createFeed} close=${close}>
      <p id="dialog-text">A feed turns each message of a stream or a topic into a job, exactly once.</p>
      <div class="pair" onChange=${noteVHost}>
        <label>Name <${NameInput} name="name" required autofocus /></label>
        <${VHostSelect} />
      </div>
      <label>
        Stream or topic <${NameInput} name="topic" required vhost=${vhost} suggest=${streams} />
      </label>
      <${DestinationFields} vhost=${vhost} />
      <${StartFields} />
      ${hasTag() &&
      html`
        <label>
          Owner <span class="muted">(the user whose permissions the feed needs)</span>
          <${NameInput} name="user" required=${!isStoredUser()} placeholder=${isStoredUser() ? 'you' : 'the name of a stored user'} />
        </label>
      `}
    <//>
  `;
}

async function createFeed(form) {
  const feed = {vhost: form.get('vhost'), name: form.get('name')};
  const destination = form.has('queue')
    ? {queue: form.get('queue')}
    : {
        exchange: form.get('exchange'),
        routing_key: form.get('routing_key') ?? '',
        route_by_key: form.has('route_by_key'),
        skip_unroutable: form.has('skip_unroutable'),
      };
  const from = toAPITime(form.get('time')) ?? form.get('from');
  await ensureAbsent(feedPath(feed));
  await request('PUT', feedPath(feed), {
    body: {topic: form.get('topic'), ...destination, from, user: form.get('user') ?? ''},
  });
  notify(`Created feed ${feed.name}.`);
  navigate(['feeds', feed.vhost, feed.name]);
}

function DestinationFields({vhost}) {
  const [kind, setKind] = useState('queue');
  return html`
    <div class="pair">
      <label>
        Destination <${NameInput} key=${kind} name=${kind} required vhost=${vhost} suggest=${kind === 'queue' ? queues : exchanges} />
      </label>
      <label>
        Kind <select name="kind" onChange=${event => setKind(event.target.value)}>
          <option value="queue">queue</option>
          <option value="exchange">exchange</option>
        </select>
      </label>
    </div>
    ${kind === 'exchange' && html`<${RoutingFields} />`}
  `;
}

function RoutingFields() {
  const [byKey, setByKey] = useState(false);
  return html`
    <label>Routing key <${NameInput} name="routing_key" disabled=${byKey} /></label>
    <label class="check">
      <input type="checkbox" name="route_by_key" onChange=${event => setByKey(event.target.checked)} />
      Use each record’s Kafka key as the routing key
    </label>
    <label class="check">
      <input type="checkbox" name="skip_unroutable" />
      Skip messages that reach no queue, instead of stopping
    </label>
  `;
}

function StartFields() {
  const [from, setFrom] = useState('first');
  return html`
    <label>
      Start at <select name="from" onChange=${event => setFrom(event.target.value)}>
        <option value="first">the oldest message</option>
        <option value="next">the next new message</option>
        <option value="time">a time</option>
      </select>
    </label>
    ${from === 'time' && html`<label>Time <input name="time" type="datetime-local" step="1" required /></label>`}
  `;
}

// These say where NameInput finds its suggestions.
const streams = {list: 'queues', query: {stream: true, sort: 'type', sort_reverse: true}, fits: q => q.type === 'stream'};
const queues = {list: 'queues', query: {stream: 'false'}, fits: q => q.type !== 'stream'};
const exchanges = {list: 'exchanges', fits: x => x.name !== ''};

// NameInput is a text field that can suggest the names of objects in a virtual host.
function NameInput({name, vhost, suggest, ...attributes}) {
  const [text, setText] = useState('');
  const {data} = usePolling(
    suggest && vhost !== undefined ? `${suggest.list}/${encodeURIComponent(vhost)}` : null,
    {page: 1, page_size: 20, name: text, columns: 'name,type', ...suggest?.query},
    {intervalMs: 60_000},
  );
  const list = suggest && `${name}-names`;
  return html`
    <${TextInput} value=${text} onChange=${setText} ...${{name, list, ...attributes}} />
    ${suggest &&
    html`<datalist id=${list}>${data?.items.filter(suggest.fits).map(o => html`<option value=${o.name} />`)}</datalist>`}
  `;
}
