// Virtual hosts: worlds of their own, each with its queues, exchanges and permissions.

import {html} from '../vendor/preact.js';
import {ask, path, wantFree} from '../ask.js';
import {useLive} from '../live.js';
import {has} from '../session.js';
import {count, many, rate} from '../words.js';
import {confirm, Form, show} from './dialog.js';
import {askForLimits, limitsOf, ofVHosts} from './limits.js';
import {say} from './notice.js';
import {Table} from './table.js';
import {Trouble} from './trouble.js';

export function VHosts() {
  const {data, error, again} = useLive('vhosts');
  const limits = useLive('vhost-limits');
  const limitsIn = v => limits.data?.find(l => l.vhost === v.name)?.value;
  const remove = v => confirm({
    title: `Delete the virtual host ${v.name}?`, danger: true, act: 'Delete it with all that is in it', text: `Its queues with ${many(v.messages ?? 0, 'message')}, its exchanges and permissions go for good, and its connections are closed.`,
    run: async () => {
      await ask('DELETE', path`vhosts/${v.name}`);
      say(`The virtual host ${v.name} is deleted.`);
      again();
    },
  });
  const columns = [
    {name: 'Virtual host', cell: v => html`<b><bdi>${v.name}</bdi></b>${v.description && html` <span class="soft">${v.description}</span>`}`},
    {name: 'Ready', kind: 'number', cell: v => count(v.messages_ready)},
    {name: 'With consumers', kind: 'number wide', cell: v => count(v.messages_unacknowledged)},
    {name: 'In, a second', kind: 'number wide', cell: v => rate(v.message_stats?.publish_details?.rate)},
    {name: 'At most', kind: 'wide', cell: v => limitsOf(ofVHosts, limitsIn(v)) || html`<span class="soft">no limits</span>`},
    ...has() ? [{name: html`<span class="heard">What to do</span>`, kind: 'acts-cell', cell: v => html`<button aria-label="Limits… ${v.name}" onClick=${() => askForLimits(ofVHosts, v.name, limitsIn(v), limits.again)}>Limits…</button> <button aria-label="Delete… ${v.name}" onClick=${() => remove(v)}>Delete…</button>`}] : [],
  ];
  return html`<div class="head"><p class="lead">Each is a world of its own: queues, exchanges and permissions in one have nothing to do with those in another.</p>${has() && html`<button onClick=${() => show(NewVHost, {again})}>New virtual host…</button>`}</div>
    <${Trouble} error=${error} />
    <${Table} caption="Virtual hosts" columns=${columns} rows=${data} id=${v => v.name} />`;
}

function NewVHost({again, close}) {
  const run = async form => {
    await wantFree(path`vhosts/${form.get('name')}`);
    await ask('PUT', path`vhosts/${form.get('name')}`, {body: {description: form.get('description')}});
    say(`The virtual host ${form.get('name')} is there, and you may enter it.`);
    again();
  };
  return html`<${Form} title="New virtual host" act="Make it" ...${{run, close}}>
    <label>Name <input name="name" required autofocus autocomplete="off" spellcheck=${false} /></label>
    <label>What it is for <input name="description" /></label>
  <//>`;
}
