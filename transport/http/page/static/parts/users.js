// Users, and what each may do.

import {html} from '../vendor/preact.js';
import {go, to} from '../address.js';
import {ask, path, wantFree} from '../ask.js';
import {useLive} from '../live.js';
import {useTitle} from '../title.js';
import {confirm, Form, show} from './dialog.js';
import {askForLimits, limitsOf, ofUsers} from './limits.js';
import {say} from './notice.js';
import {Table} from './table.js';
import {Trouble} from './trouble.js';
import {VHostChoice} from './vhost_choice.js';

const roles = [
  ['', 'none: an application, which uses AMQP alone'], ['management', 'management: see and act where permissions allow it'], ['policymaker', 'policymaker: policies too'],
  ['monitoring', 'monitoring: see everything'], ['administrator', 'administrator: everything'],
];

const columns = permissions => [
  {name: 'User', cell: u => html`<a class="name" href=${to(['admin', 'users', u.name])}><bdi>${u.name}</bdi></a>`},
  {name: 'Tags', cell: u => u.tags.join(', ') || html`<span class="soft">none</span>`},
  {name: 'Virtual hosts', cell: u => (permissions ?? []).filter(p => p.user === u.name).map(p => p.vhost).join(', ') || html`<span class="soft">${u.tags.some(tag => ['monitoring', 'administrator'].includes(tag)) ? 'none' : 'none: can do nothing yet'}</span>`},
  {name: 'Password', kind: 'wide', cell: u => u.password_hash ? 'yes' : 'none: by certificate alone'},
];

export function Users() {
  const {data, error, again} = useLive('users', {columns: 'name,tags,password_hash'});
  const {data: permissions} = useLive('permissions');
  return html`<div class="head"><p class="lead">Applications need no tag. A permission lets a user into a virtual host.</p><button onClick=${() => show(EditUser, {again})}>New user…</button></div>
    <${Trouble} error=${error} />
    <${Table} caption="Users" columns=${columns(permissions)} rows=${data} id=${u => u.name} />`;
}

function EditUser({user, again, close}) {
  const tags = user?.tags.join() ?? '';
  const choices = roles.some(([tag]) => tag === tags) ? roles : [[tags, `as it is: ${user.tags.join(', ')}`], ...roles];
  const run = async form => {
    const name = user?.name ?? form.get('name'), password = form.get('password');
    const secret = password ? {password} : user ? {password_hash: user.password_hash, hashing_algorithm: user.hashing_algorithm} : {password_hash: ''};
    if (!user) await wantFree(path`users/${name}`);
    await ask('PUT', path`users/${name}`, {body: {...secret, tags: form.get('tag')}});
    say(user ? `${name} is changed.` : `${name} is there. Now add a permission.`);
    if (user) again();
    else go(['admin', 'users', name]);
  };
  return html`<${Form} title=${user ? `Change ${user.name}` : 'New user'} act=${user ? 'Change' : 'Make the user'} ...${{run, close}}>
    ${!user && html`<label>Name <input name="name" required autofocus autocomplete="off" autocapitalize="none" spellcheck=${false} /></label>`}
    <label>${user ? 'New password' : 'Password'} <span class="soft">${user ? 'empty: as it is. A new one ends all sessions of the page' : 'empty: by certificate alone'}</span>
      <input name="password" type="password" autofocus autocomplete="new-password" /></label>
    <label>Role <select name="tag">${choices.map(([tag, text]) => html`<option value=${tag} selected=${tag === tags}>${text}</option>`)}</select></label>
  <//>`;
}

const patterns = ['Configure', 'Write', 'Read'].map(name => ({name, kind: 'wide', cell: p => html`<code>${p[name.toLowerCase()] || '(nothing)'}</code>`}));

export function User({name}) {
  const {data: user, error, again} = useLive(path`users/${name}`);
  const permissions = useLive(path`users/${name}/permissions`);
  useTitle(name);
  const remove = () => confirm({
    title: `Delete ${name}?`, danger: true, act: 'Delete the user', text: 'Connections of this user are closed at once, and so are sessions at this page.',
    run: async () => {
      await ask('DELETE', path`users/${name}`);
      say(`${name} is deleted.`);
      go(['admin', 'users']);
    },
  });
  const drop = p => confirm({
    title: `Remove the permission of ${name} in ${p.vhost}?`, danger: true, act: 'Remove it', text: `${name} may then no longer enter the virtual host ${p.vhost}.`,
    run: async () => {
      await ask('DELETE', path`permissions/${p.vhost}/${name}`);
      permissions.again();
    },
  });
  const rights = [
    {name: 'Virtual host', cell: p => html`<bdi>${p.vhost}</bdi>${patterns.map(c => html`<span class="narrow"><span class="soft">${c.name}</span> ${c.cell(p)}</span>`)}`},
    ...patterns,
    {name: html`<span class="heard">What to do</span>`, kind: 'acts-cell', cell: p => html`<button aria-label="Change… ${p.vhost}" onClick=${() => show(Permit, {name, permission: p, again: permissions.again})}>Change…</button> <button aria-label="Remove… ${p.vhost}" onClick=${() => drop(p)}>Remove…</button>`},
  ];
  return html`<p class="crumb"><a href="#/admin/users">← Users</a></p>
    <div class="head"><h1><bdi>${name}</bdi></h1>${user && html`<div class="acts"><button onClick=${() => show(EditUser, {user, again})}>Change…</button><button onClick=${() => askForLimits(ofUsers, name, user.limits, again)}>Limits…</button><button onClick=${remove}>Delete…</button></div>`}</div>
    <${Trouble} error=${error} />
    <p class="lead">${user && (user.tags.length ? `This user has the tag ${user.tags.join(', ')}.` : 'This user has no tag: an application.')} ${user && limitsOf(ofUsers, user.limits) && `It may have ${limitsOf(ofUsers, user.limits)} at most.`}</p>
    <div class="head"><h2>Permissions</h2><button onClick=${() => show(Permit, {name, again: permissions.again})}>New permission…</button></div>
    <${Table} caption="Permissions" columns=${rights} rows=${permissions.data} id=${p => p.vhost} empty="None: this user can do nothing yet." />`;
}

function Permit({name, permission: p, again, close}) {
  const run = async form => {
    const vhost = p?.vhost ?? form.get('vhost');
    await ask('PUT', path`permissions/${vhost}/${name}`, {body: {configure: form.get('configure'), write: form.get('write'), read: form.get('read')}});
    say(`${name} may now do that in ${vhost}, open connections included.`);
    again();
  };
  const expression = (right, text) => html`<label>${text} <input name=${right} autofocus=${right === 'configure'} defaultValue=${p ? p[right] : '.*'} spellcheck=${false} autocomplete="off" /></label>`;
  return html`<${Form} title="What ${name} may do" act="Permit" ...${{run, close}}>
    <p class="soft">Regular expressions over names of queues and exchanges: <code>.*</code> is all, <code>^$</code> none.</p>
    ${p ? html`<p>In the virtual host <b>${p.vhost}</b></p>` : html`<${VHostChoice} />`}
    ${expression('configure', 'Declare and delete')} ${expression('write', 'Publish to, bind')} ${expression('read', 'Consume, look at messages')}
  <//>`;
}
