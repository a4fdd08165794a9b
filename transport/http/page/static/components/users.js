// These components list and edit users and their permissions.

import {html} from '../vendor/preact.js';
import {navigate, routeURL} from '../router.js';
import {ensureAbsent, path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {useTitle} from '../title.js';
import {formatList} from '../format.js';
import {confirm, Form, openDialog} from './dialog.js';
import {describeLimits, openLimitsDialog, userLimits} from './limits.js';
import {notify} from './notice.js';
import {Table} from './table.js';
import {ErrorMessage} from './error_message.js';
import {VHostSelect} from './vhost_select.js';

const roles = [
  ['', 'none (AMQP and SQS access only)'],
  ['management', 'management (web UI and management API)'],
  ['policymaker', 'policymaker (can also set policies)'],
  ['monitoring', 'monitoring (can view all connections and nodes)'],
  ['administrator', 'administrator (can manage users and the cluster)'],
];

const columns = permissions => [
  {
    name: 'User',
    cell: u => html`
      <a class="name" href=${routeURL(['admin', 'users', u.name])}><bdi>${u.name}</bdi></a>
    `,
  },
  {name: 'Tags', cell: u => u.tags.join(', ') || html`<span class="muted">none</span>`},
  {
    name: 'Virtual hosts',
    cell: u =>
      (permissions ?? [])
        .filter(p => p.user === u.name)
        .map(p => p.vhost)
        .join(', ') || html`<span class="muted">none</span>`,
  },
  {
    name: 'Has password',
    kind: 'wide',
    cell: u => (u.password_hash ? 'yes' : 'no (certificate login only)'),
  },
];

export function Users() {
  const {data, error, refresh} = usePolling('users', {columns: 'name,tags,password_hash'});
  const {data: permissions} = usePolling('permissions');
  return html`
    <div class="head">
      <p class="lead">
        Tags grant access to the web UI and the management API. Permissions grant access to a virtual host. An application that uses only AMQP or SQS needs permissions but no tag.
      </p>
      <button onClick=${() => openDialog(EditUser, {refresh})}>New user…</button>
    </div>
    <${ErrorMessage} error=${error} />
    <${Table} caption="Users" columns=${columns(permissions)} rows=${data} id=${u => u.name} />
  `;
}

function EditUser({user, refresh, close}) {
  const tags = user?.tags.join() ?? '';
  const choices = roles.some(([tag]) => tag === tags)
    ? roles
    : [[tags, `${user.tags.join(', ')} (current tags)`], ...roles];
  const run = async form => {
    const name = user?.name ?? form.get('name');
    const password = form.get('password');
    const secret = password
      ? {password}
      : user
        ? {password_hash: user.password_hash, hashing_algorithm: user.hashing_algorithm}
        : {password_hash: ''};
    if (!user) await ensureAbsent(path`users/${name}`);
    await request('PUT', path`users/${name}`, {body: {...secret, tags: form.get('tag')}});
    notify(
      user
        ? `Updated user ${name}.`
        : `Created user ${name}. Set permissions to give the user access to a virtual host.`,
    );
    if (user) refresh();
    else navigate(['admin', 'users', name]);
  };
  return html`
    <${Form}
      title=${user ? `Edit user ${user.name}` : 'New user'}
      submitLabel=${user ? 'Save' : 'Create user'}
      ...${{run, close}}
    >
      ${!user &&
      html`
        <label>
          Username <input
            name="name"
            required
            autofocus
            autocomplete="off"
            autocapitalize="none"
            spellcheck=${false}
          />
        </label>
      `}
      <label>
        ${user ? 'New password' : 'Password'} <span class="muted">
          ${user
            ? '(Leave empty to keep the current one. Changing it ends the user’s web UI sessions.)'
            : '(Leave empty to allow certificate login only.)'}
        </span>
        <input name="password" type="password" autofocus autocomplete="new-password" />
      </label>
      <label>
        Tag <select name="tag">
          ${choices.map(
            ([tag, text]) => html`<option value=${tag} selected=${tag === tags}>${text}</option>`,
          )}
        </select>
      </label>
    <//>
  `;
}

const patterns = ['Configure', 'Write', 'Read'].map(name => ({
  name,
  kind: 'wide',
  cell: p => html`<code>${p[name.toLowerCase()] || '(none)'}</code>`,
}));

export function User({name}) {
  const {data: user, error, refresh} = usePolling(path`users/${name}`);
  const permissions = usePolling(path`users/${name}/permissions`);
  useTitle(name);
  const remove = () =>
    confirm({
      title: `Delete user ${name}?`,
      danger: true,
      submitLabel: 'Delete user',
      text: 'The user’s connections and web UI sessions will be closed immediately, and their access keys will be revoked.',
      run: async () => {
        await request('DELETE', path`users/${name}`);
        notify(`Deleted user ${name}.`);
        navigate(['admin', 'users']);
      },
    });
  const clear = p =>
    confirm({
      title: `Clear permissions for ${name}?`,
      danger: true,
      submitLabel: 'Clear permissions',
      text: `User ${name} will lose access to virtual host ${p.vhost}.`,
      run: async () => {
        await request('DELETE', path`permissions/${p.vhost}/${name}`);
        permissions.refresh();
      },
    });
  const permissionColumns = [
    {
      name: 'Virtual host',
      cell: p => html`
        <bdi>${p.vhost}</bdi>
        ${patterns.map(
          c => html`<span class="narrow"><span class="muted">${c.name}</span> ${c.cell(p)}</span>`,
        )}
      `,
    },
    ...patterns,
    {
      name: html`<span class="sr-only">Actions</span>`,
      kind: 'actions-cell',
      cell: p => html`
        <button
          aria-label="Edit… ${p.vhost}"
          onClick=${() =>
            openDialog(PermissionDialog, {name, permission: p, refresh: permissions.refresh})}
        >
          Edit…
        </button> <button
          class="destructive"
          aria-label="Clear… ${p.vhost}"
          onClick=${() => clear(p)}
        >
          Clear…
        </button>
      `,
    },
  ];
  return html`
    <p class="crumb"><a href="#/admin/users">← Users</a></p>
    <div class="head">
      <h1><bdi>${name}</bdi></h1>
      ${user &&
      html`
        <div class="actions">
          <button onClick=${() => openDialog(EditUser, {user, refresh})}>Edit…</button>
          <button onClick=${() => openLimitsDialog(userLimits, name, user.limits, refresh)}>
            Limits…
          </button>
          <button class="destructive" onClick=${remove}>Delete user…</button>
        </div>
      `}
    </div>
    <${ErrorMessage} error=${error} />
    <p class="lead">
      ${user &&
      (user.tags.length
        ? `This user has the ${user.tags.length > 1 ? 'tags' : 'tag'} ${formatList(user.tags)}.`
        : 'This user has no tags and can connect only over AMQP and SQS.')} ${user &&
      describeLimits(userLimits, user.limits) &&
      `The user is limited to ${describeLimits(userLimits, user.limits)}.`}
    </p>
    <div class="head">
      <h2>Permissions</h2>
      <button onClick=${() => openDialog(PermissionDialog, {name, refresh: permissions.refresh})}>
        Set permissions…
      </button>
    </div>
    <${Table}
      caption="Permissions"
      columns=${permissionColumns}
      rows=${permissions.data}
      id=${p => p.vhost}
      empty="This user has no access to any virtual host."
    />
  `;
}

function PermissionDialog({name, permission: p, refresh, close}) {
  const run = async form => {
    const vhost = p?.vhost ?? form.get('vhost');
    await request('PUT', path`permissions/${vhost}/${name}`, {
      body: {configure: form.get('configure'), write: form.get('write'), read: form.get('read')},
    });
    notify(
      `Set permissions for ${name} in virtual host ${vhost}. They also apply to open connections.`,
    );
    refresh();
  };
  const expression = (permission, text) => html`
    <label>
      ${text} <input
        name=${permission}
        autofocus=${permission === 'configure'}
        defaultValue=${p ? p[permission] : '.*'}
        spellcheck=${false}
        autocomplete="off"
      />
    </label>
  `;
  return html`
    <${Form} title="Permissions for ${name}" submitLabel="Set permissions" ...${{run, close}}>
      <p class="muted">
        Each permission is a regular expression for queue and exchange names. <code>
          .*
        </code> matches all names, and <code>^$</code> matches none.
      </p>
      ${p ? html`<p>Virtual host: <b>${p.vhost}</b></p>` : html`<${VHostSelect} />`}
      ${expression('configure', 'Configure (declare and delete)')} ${expression(
        'write',
        'Write (publish and bind)',
      )} ${expression('read', 'Read (consume and view messages)')}
    <//>
  `;
}
