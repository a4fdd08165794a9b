// Policies: settings for all queues or exchanges whose names fit.

import {html, useState} from '../vendor/preact.js';
import {ask, path, wantFree} from '../ask.js';
import {useLive} from '../live.js';
import {has} from '../session.js';
import {confirm, Form, show} from './dialog.js';
import {rowsOf, tableOf} from './headers.js';
import {say} from './notice.js';
import {Rows} from './rows.js';
import {Table} from './table.js';
import {Trouble} from './trouble.js';
import {Values} from './values.js';
import {VHostChoice} from './vhost_choice.js';

const bounds = ['consumer-timeout', 'delivery-limit', 'expires', 'max-length', 'max-length-bytes', 'message-ttl', 'overflow'];

// kinds are those of everybody who may set policies, and those of administrators.
const kinds = [
  {place: 'policies', name: 'policy', plural: 'Policies', tag: 'policymaker', example: ['message-ttl', '60000'],
    known: [...bounds, 'alternate-exchange', 'dead-letter-exchange', 'dead-letter-routing-key', 'dead-letter-strategy', 'delayed-retry-max', 'delayed-retry-min', 'delayed-retry-type'],
    text: 'A policy sets something for all queues or exchanges whose names fit. Where several fit, the one of the highest priority holds.', empty: 'There is none. One policy can keep what fails in all queues, for example.'},
  {place: 'operator-policies', name: 'operator policy', plural: 'Operator policies', example: ['max-length', '100000'], known: bounds,
    text: 'Administrators set bounds here, which hold whatever a policy or the queue itself says: of two numbers, the smaller one counts.', empty: 'There is none: queues may be as long as they ask to be.'},
];

export const Policies = () => kinds.map(kind => html`<${PoliciesOf} key=${kind.place} kind=${kind} />`);

function PoliciesOf({kind}) {
  const {data, error, again} = useLive(kind.place);
  const mayChange = has(kind.tag);
  const remove = p => confirm({
    title: `Delete the ${kind.name} ${p.name}?`, danger: true, act: 'Delete it', text: 'What it set no longer holds, from now on.',
    run: async () => {
      await ask('DELETE', kind.place + path`/${p.vhost}/${p.name}`);
      say(`The ${kind.name} ${p.name} is deleted.`);
      again();
    },
  });
  const columns = [
    {name: 'Name', cell: p => html`<b><bdi>${p.name}</bdi></b>${p.vhost !== '/' && html` <span class="soft">in ${p.vhost}</span>`}`},
    {name: 'For', cell: p => html`${p['apply-to']} <code>${p.pattern}</code>`},
    {name: 'Sets', kind: 'wide', cell: p => html`<${Values} of=${p.definition} />`},
    {name: 'Priority', kind: 'number wide', cell: p => p.priority},
    ...mayChange ? [{name: html`<span class="heard">What to do</span>`, kind: 'acts-cell', cell: p => html`<button aria-label="Change… ${p.name}" onClick=${() => show(Edit, {kind, policy: p, again})}>Change…</button> <button aria-label="Delete… ${p.name}" onClick=${() => remove(p)}>Delete…</button>`}] : [],
  ];
  return html`<div class="head"><h2>${kind.plural}</h2>${mayChange && html`<button onClick=${() => show(Edit, {kind, again})}>New ${kind.name}…</button>`}</div>
    <p class="lead">${kind.text}</p>
    <${Trouble} error=${error} />
    <${Table} caption=${kind.plural} columns=${columns} rows=${data} id=${p => p.vhost + '\n' + p.name} empty=${kind.empty} />`;
}

function Edit({kind, policy: p, again, close}) {
  const [settings, setSettings] = useState(() => rowsOf(p?.definition ?? {}));
  const run = async form => {
    const vhost = p?.vhost ?? form.get('vhost'), name = p?.name ?? form.get('name');
    if (!p) await wantFree(kind.place + path`/${vhost}/${name}`);
    await ask('PUT', kind.place + path`/${vhost}/${name}`, {body: {pattern: form.get('pattern'), 'apply-to': form.get('apply'), priority: Number(form.get('priority')), definition: tableOf(settings)}});
    say(`The ${kind.name} ${name} holds.`);
    again();
  };
  return html`<${Form} title=${p ? `Change ${p.name}` : `New ${kind.name}`} act=${p ? 'Change' : 'Make it'} ...${{run, close}}>
    ${!p && html`<div class="pair"><label>Name <input name="name" required autofocus autocomplete="off" spellcheck=${false} /></label><${VHostChoice} /></div>`}
    <div class="pair"><label>Names that fit <span class="soft">regular expression</span> <input name="pattern" required autofocus defaultValue=${p?.pattern ?? '.*'} spellcheck=${false} autocomplete="off" /></label>
      <label>For <select name="apply">${['queues', 'exchanges', 'all'].map(what => html`<option value=${what} selected=${(p?.['apply-to'] ?? 'queues') === what}>${what}</option>`)}</select></label>
      <label>Priority <input name="priority" type="number" defaultValue=${p?.priority ?? 0} class="short" /></label></div>
    <${Rows} title="Settings" rows=${settings} change=${setSettings} example=${kind.example} known=${kind.known} />
  <//>`;
}
