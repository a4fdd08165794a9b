// Who consumes a queue, and what each holds.

import {html} from '../vendor/preact.js';
import {to} from '../address.js';
import {ask, path} from '../ask.js';
import {useLive} from '../live.js';
import {count, many, span} from '../words.js';
import {confirm} from './dialog.js';
import {say} from './notice.js';
import {Table} from './table.js';

const looked = 1000; // messages

export function Consumers({vhost, queue, details}) {
  const {data, again} = useLive(path`queues/${vhost}/${queue}/messages`, {state: 'unacked', limit: looked, truncate: 0});
  const {data: connections} = useLive(path`vhosts/${vhost}/connections`, {page: 1, page_size: 500, columns: 'name,user_provided_name'}, {every: 30_000});
  const clients = new Map(connections?.items?.map(c => [c.name, c.user_provided_name]));
  const held = Map.groupBy(data?.messages ?? [], m => m.consumer_id);
  const longest = id => Math.max(0, ...(held.get(id) ?? []).map(m => m.held_for));
  const release = c => confirm({
    title: 'Release what this consumer holds?', danger: true, act: 'Release it', text: 'The consumer is cancelled, and others get its messages. Some of the work may have been done: then it is done twice.',
    run: async () => {
      const {released} = await ask('POST', path`queues/${vhost}/${queue}/messages/release`, {query: {consumer: c.consumer_tag, channel: c.channel_details.name}});
      say(`${many(released, 'message is', 'messages are')} ready again.`);
      again();
    },
  });
  const columns = [
    {name: 'Client', cell: c => html`<a class="name" href=${to(['connections', '-', c.channel_details.connection_name])}><bdi>${clients.get(c.channel_details.connection_name) ?? c.channel_details.connection_name}</bdi></a>`},
    {name: 'Consumer tag', kind: 'wide', cell: c => html`<bdi>${c.consumer_tag}</bdi>`},
    {name: 'From', kind: 'wide', cell: c => `${c.channel_details.user ?? ''} at ${c.channel_details.peer_host}`},
    {name: 'Holds', kind: 'number', cell: c => html`<a href=${to(['queues', vhost, queue], {state: 'unacked'})}>${count(held.get(c.consumer_id)?.length)}</a>`},
    {name: 'Longest for', kind: 'number', cell: c => held.has(c.consumer_id) ? span(longest(c.consumer_id)) : '–'},
    {name: 'At most', kind: 'number wide', cell: c => c.prefetch_count || 'any'},
    {name: 'State', kind: 'wide', cell: c => c.active ? 'served' : 'stands by'},
    {name: html`<span class="heard">What to do</span>`, kind: 'acts-cell', cell: c => held.has(c.consumer_id) && html`<button aria-label="Release… ${c.consumer_tag}" onClick=${() => release(c)}>Release…</button>`},
  ];
  return html`<${Table} caption="Consumers" columns=${columns} rows=${details?.consumer_details} id=${c => c.consumer_id}
    empty="Nobody consumes this queue. Are its workers running, and do they connect to this virtual host?" />
    ${data?.next && html`<p class="soft">Counted among the first ${count(looked)} messages that consumers hold.</p>`}`;
}
