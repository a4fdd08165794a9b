// These components list, create, lock and delete virtual hosts.

import {html} from '../vendor/preact.js';
import {ensureAbsent, path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {hasTag} from '../session.js';
import {formatCount, formatRate} from '../format.js';
import {Badge} from './badge.js';
import {confirm, Form, openDialog} from './dialog.js';
import {describeLimits, openLimitsDialog, vhostLimits} from './limits.js';
import {ObjectFindings} from './findings.js';
import {notify} from './notice.js';
import {Quotas} from './quotas.js';
import {describeDefaults, openRetryDefaultsDialog} from './retry_defaults.js';
import {Table} from './table.js';
import {ErrorMessage} from './error_message.js';

export function VHosts() {
  const {data, error, refresh} = usePolling('vhosts');
  const limits = usePolling('vhost-limits');
  const limitsIn = v => limits.data?.find(l => l.vhost === v.name)?.value;
  const defaults = usePolling('vhost-defaults');
  const defaultsIn = v => defaults.data?.find(d => d.vhost === v.name)?.value;
  const remove = v =>
    confirm({
      title: `Delete virtual host ${v.name}?`,
      danger: true,
      submitLabel: 'Delete virtual host',
      text: `This permanently deletes the virtual host with its queues, exchanges, permissions and messages (${formatCount(v.messages)} ready or unacked). Its connections will be closed.`,
      run: async () => {
        await request('DELETE', path`vhosts/${v.name}`);
        notify(`Deleted virtual host ${v.name}.`);
        refresh();
      },
    });
  const adminActions = v => html`
    <button
      aria-label="Limits… ${v.name}"
      onClick=${() => openLimitsDialog(vhostLimits, v.name, limitsIn(v), limits.refresh)}
    >
      Limits…
    </button> <button
      aria-label="${v.locked ? 'Unlock' : 'Lock'}… ${v.name}"
      onClick=${() => (v.locked ? unlock(v.name, refresh) : openDialog(LockVHost, {name: v.name, refresh}))}
    >
      ${v.locked ? 'Unlock…' : 'Lock…'}
    </button> <button
      class="destructive"
      aria-label="Delete… ${v.name}"
      onClick=${() => remove(v)}
    >
      Delete…
    </button>
  `;
  const columns = [
    {
      name: 'Virtual host',
      cell: v => html`
        <b><bdi>${v.name}</bdi></b>
        ${v.locked && html` <${Badge} tone="warning">locked<//>`}
        ${v.description && html` <span class="muted">${v.description}</span>`}
      `,
    },
    {name: 'Ready', kind: 'number', cell: v => formatCount(v.messages_ready)},
    {name: 'Unacked', kind: 'number wide', cell: v => formatCount(v.messages_unacknowledged)},
    {
      name: 'Published/s',
      kind: 'number wide',
      cell: v => formatRate(v.message_stats?.publish_details?.rate),
    },
    {
      name: 'Connections and queues',
      kind: 'wide',
      cell: v =>
        describeLimits(vhostLimits, limitsIn(v)) || html`<span class="muted">no limits</span>`,
    },
    {
      name: 'Retry defaults',
      kind: 'wide',
      cell: v =>
        describeDefaults(defaultsIn(v)) || (defaults.data && html`<span class="muted">none</span>`),
    },
    ...(hasTag('policymaker')
      ? [
          {
            name: html`<span class="sr-only">Actions</span>`,
            kind: 'actions-cell',
            cell: v => html`
              <button
                aria-label="Retries… ${v.name}"
                onClick=${() => openRetryDefaultsDialog(v.name)}
              >
                Retries…
              </button> ${hasTag() && adminActions(v)}
            `,
          },
        ]
      : []),
  ];
  return html`
    <${ObjectFindings} kind="vhost" />
    <div class="head">
      <p class="lead">
        Each virtual host has its own queues, exchanges and permissions, isolated from those of the others.
      </p>
      ${hasTag() &&
      html`
        <button class="primary" onClick=${() => openDialog(NewVHost, {refresh})}>
          New virtual host…
        </button>
      `}
    </div>
    <${ErrorMessage} error=${error} />
    <${Table} caption="Virtual hosts" columns=${columns} rows=${data} id=${v => v.name} />
    <${Quotas} />
  `;
}

function LockVHost({name, refresh, close}) {
  const {data: lock, error} = usePolling(path`vhosts/${name}/lock`);
  const run = async form => {
    await request('PUT', path`vhosts/${name}/lock?accept_loss=${form.has('accept_loss')}`);
    notify(`Locked virtual host ${name}.`);
    refresh();
  };
  return html`
    <${Form} title="Lock virtual host ${name}?" submitLabel="Lock virtual host" danger ...${{run, close}}>
      <p>
        This closes its connections, and refuses its clients until you unlock it. Unacked messages are requeued. A backup can then move the virtual host to another cluster.
      </p>
      <p>
        Exclusive queues and non-durable auto-delete queues are deleted with their connections.
        ${lock && ` Messages in such queues now: ${formatCount(lock.lost_messages)}.`}
      </p>
      ${lock?.lost_messages > 0 && html`<${AcceptLoss} lock=${lock} />`}
      <${ErrorMessage} error=${error} />
    <//>
  `;
}

function AcceptLoss({lock}) {
  const names = lock.lost_queue_names;
  const others = lock.lost_queues > names.length ? ' and others' : '';
  return html`
    <label class="check">
      <input type="checkbox" name="accept_loss" required />
      Delete the messages in ${names.join(', ')}${others}
    </label>
  `;
}

const unlock = (name, refresh) =>
  confirm({
    title: `Unlock virtual host ${name}?`,
    submitLabel: 'Unlock virtual host',
    text: 'Its clients can then connect again. If another cluster serves a copy of this virtual host, both will deliver the same messages.',
    run: async () => {
      await request('DELETE', path`vhosts/${name}/lock`);
      notify(`Unlocked virtual host ${name}.`);
      refresh();
    },
  });

function NewVHost({refresh, close}) {
  const run = async form => {
    await ensureAbsent(path`vhosts/${form.get('name')}`);
    await request('PUT', path`vhosts/${form.get('name')}`, {
      body: {description: form.get('description')},
    });
    notify(`Created virtual host ${form.get('name')} and gave you access to it.`);
    refresh();
  };
  return html`
    <${Form} title="New virtual host" submitLabel="Create virtual host" ...${{run, close}}>
      <label>
        Name <input name="name" required autofocus autocomplete="off" spellcheck=${false} />
      </label>
      <label>Description <input name="description" /></label>
    <//>
  `;
}
