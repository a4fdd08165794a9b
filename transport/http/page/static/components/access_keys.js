// These components list, create and revoke the access keys of SQS and SNS clients.

import {html, useLayoutEffect, useRef, useState} from '../vendor/preact.js';
import {path, request} from '../api.js';
import {formatRelativeTime, formatTime} from '../format.js';
import {usePolling} from '../polling.js';
import {currentUser, hasTag, isStoredUser} from '../session.js';
import {confirm, Form, openDialog, useLoadingField} from './dialog.js';
import {ErrorMessage} from './error_message.js';
import {notify} from './notice.js';
import {Table} from './table.js';
import {VHostSelect} from './vhost_select.js';

export function AccessKeys() {
  const {data, error, refresh} = usePolling('access-keys');
  const canCreate = hasTag() || isStoredUser();
  const ownKeys = canCreate
    ? 'You have no access keys.'
    : 'Access keys belong to stored users, and your rights come from single sign-on. An administrator can create a key for a stored user.';
  return html`
    <div class="head">
      <p class="lead">
        SQS and SNS clients sign their requests with an access key. A key has its user’s permissions in one virtual host.
      </p>
      ${canCreate &&
      html`<button onClick=${() => openDialog(NewKey, {refresh})}>New access key…</button>`}
    </div>
    <${ErrorMessage} error=${error} />
    <${Table}
      caption="Access keys"
      columns=${columns(refresh)}
      rows=${data}
      id=${k => k.access_key_id}
      empty=${hasTag() ? 'There are no access keys.' : ownKeys}
    />
  `;
}

function lastUse(k) {
  if (k.last_used_at) return formatRelativeTime(k.last_used_at);
  if (!k.unused_since) return 'unknown';
  return k.unused_since === k.created_at ? 'never' : `not since ${formatTime(k.unused_since)}`;
}

const columns = refresh => [
  {
    name: 'Key ID',
    cell: k => html`
      <code>${k.access_key_id}</code>
      <span class="narrow"><bdi>${k.user}</bdi> in <bdi>${k.vhost}</bdi></span>
      <span class="narrow muted small">last used: ${lastUse(k)}</span>
    `,
  },
  {name: 'User', kind: 'wide', cell: k => html`<bdi>${k.user}</bdi>`},
  {name: 'Virtual host', kind: 'wide', cell: k => html`<bdi>${k.vhost}</bdi>`},
  {name: 'Description', kind: 'wide', cell: k => html`<bdi>${k.description}</bdi>`},
  {name: 'Last used', kind: 'wide', cell: lastUse},
  {
    name: 'Created',
    kind: 'widest',
    cell: k => html`${formatTime(k.created_at)} by <bdi>${k.created_by}</bdi>`,
  },
  {
    name: html`<span class="sr-only">Actions</span>`,
    kind: 'actions-cell',
    cell: k => html`
      <button
        class="destructive"
        aria-label="Revoke… ${k.access_key_id}"
        onClick=${() => revoke(k, refresh)}
      >
        Revoke…
      </button>
    `,
  },
];

const revoke = ({access_key_id: id, user, vhost}, refresh) =>
  confirm({
    title: `Revoke access key ${id}?`,
    danger: true,
    submitLabel: 'Revoke key',
    text: `Clients that use this key of user ${user} will be refused immediately. This cannot be undone.`,
    run: async () => {
      await request('DELETE', path`access-keys/${vhost}/${user}/${id}`);
      notify(`Revoked access key ${id}.`);
      refresh();
    },
  });

// NewKey creates a key and then shows its secret, which is kept only while the dialog is open.
function NewKey({refresh, close}) {
  const [key, setKey] = useState(null);
  if (key) return html`<${Secret} created=${key} close=${close} />`;
  const run = async form => {
    const user = form.get('user') ?? currentUser.value.name;
    const body = {description: form.get('description')};
    const created = await request('POST', path`access-keys/${form.get('vhost')}/${user}`, {body});
    refresh();
    setKey(created);
  };
  return html`
    <${Form} title="New access key" submitLabel="Create key" staysOpen ...${{run, close}}>
      ${hasTag() && html`<${UserSelect} />`}
      <${VHostSelect} />
      <label>
        Description <span class="muted">(optional)</span>
        <input name="description" maxlength="255" autofocus autocomplete="off" />
      </label>
    <//>
  `;
}

function UserSelect() {
  const {data, error} = usePolling('users', {columns: 'name'}, {intervalMs: 60_000});
  useLoadingField(!data && !error);
  return html`
    <label>
      User <select name="user" required>
        <option value="">Choose a user</option>
        ${data?.map(u => html`<option value=${u.name}>${u.name}</option>`)}
      </select>
    </label>
  `;
}

function Secret({created, close}) {
  const [status, setStatus] = useState('');
  const shown = useRef();
  useLayoutEffect(() => shown.current.focus(), []);
  const variables = `AWS_ACCESS_KEY_ID=${created.access_key_id}\nAWS_SECRET_ACCESS_KEY=${created.secret_access_key}`;
  const copy = () =>
    navigator.clipboard.writeText(variables).then(
      () => setStatus('Copied.'),
      () => setStatus('The browser did not allow copying. Select the text instead.'),
    );
  // Browsers offer the clipboard only over HTTPS and on localhost.
  return html`
    <form onSubmit=${event => event.preventDefault()}>
      <h2 id="dialog-title">Access key created</h2>
      <p id="dialog-text">
        <b>Copy the secret now. It cannot be shown again.</b> The key acts as user <bdi>${created.user}</bdi> in virtual host <bdi>${created.vhost}</bdi>.
      </p>
      <pre class="body" tabindex="0" role="region" aria-label="Access key" ref=${shown}>${variables}</pre>
      <p class="muted" role="status">${status}</p>
      <div class="buttons">
        ${navigator.clipboard && html`<button type="button" onClick=${copy}>Copy</button>`}
        <button type="button" class="primary" onClick=${close}>Done</button>
      </div>
    </form>
  `;
}
