// This component shows the buttons that act on a whole queue or stream.

import {html} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {path, request} from '../api.js';
import {refreshAll} from '../polling.js';
import {canMove, usePermissions} from '../permissions.js';
import {pluralize} from '../format.js';
import {confirm} from './dialog.js';
import {notify, notifyError} from './notice.js';
import {openPublishDialog} from './publish.js';
import {openPurgeDialog} from './purge_dialog.js';
import {openCopyDialog} from './stream_copy.js';

export function QueueActions({queue: q}) {
  const can = usePermissions(q.vhost);
  const canChange = can('configure', q.name);
  const isBuiltin = q.name.startsWith('triagemq.');
  const run = action => () => action(q).catch(notifyError);
  return html`
    <div class="actions">
      ${!isBuiltin &&
      can('write', 'amq.default') &&
      html`<button onClick=${() => openPublishDialog(q.vhost, '', q.name)}>Publish…</button>`}
      ${canChange &&
      html`
        <button class=${q.paused ? 'primary' : ''} onClick=${run(togglePause)}>
          ${q.paused ? 'Resume queue' : 'Pause queue'}
        </button>
      `}
      ${can('read', q.name) &&
      html`<button class="danger" onClick=${run(confirmPurge)}>Purge…</button>`}
      ${!isBuiltin &&
      canChange &&
      html`<button class="danger" onClick=${run(confirmDelete)}>Delete queue…</button>`}
    </div>
  `;
}

export function StreamActions({queue: q}) {
  const can = usePermissions(q.vhost);
  return html`
    <div class="actions">
      ${can('write', 'amq.default') &&
      html`<button onClick=${() => openPublishDialog(q.vhost, '', q.name)}>Publish…</button>`}
      ${canMove(can, q.name) &&
      html`<button onClick=${() => openCopyDialog(q.vhost, q.name, q.stream.partitions)}>Copy to queue…</button>`}
      ${can('configure', q.name) &&
      html`
        <button class="danger" onClick=${() => confirmDelete(q).catch(notifyError)}>
          Delete stream…
        </button>
      `}
    </div>
  `;
}

async function togglePause(q) {
  await request('POST', path`queues/${q.vhost}/${q.name}/actions`, {
    body: {action: q.paused ? 'resume' : 'pause'},
  });
  notify(
    q.paused
      ? `Resumed queue ${q.name}.`
      : `Paused queue ${q.name}. It still accepts messages but does not deliver them.`,
  );
  refreshAll();
}

// currentCounts fetches the counts again. Those on the screen are old if the refresh is paused, and
// the user must know how many messages are about to be lost.
const currentCounts = ({vhost, name}) =>
  request('GET', path`queues/${vhost}/${name}`, {
    query: {
      columns: 'messages_ready,messages_unacknowledged,messages_delayed,consumers,waiting_in',
    },
  });

const confirmPurge = async q => openPurgeDialog(q, await currentCounts(q));

async function confirmDelete(q) {
  const now = await currentCounts(q);
  const kind = q.stream ? 'stream' : 'queue';
  confirm({
    title: `Delete ${kind} ${q.name}?`,
    danger: true,
    submitLabel: `Delete ${kind}`,
    text:
      `This permanently deletes the ${kind}, its bindings${q.stream ? ', its stored offsets' : ''} and ${pluralize(now.messages_ready + now.messages_unacknowledged + now.messages_delayed, 'message')}.` +
      (now.consumers ? ` ${pluralize(now.consumers, 'consumer')} will be canceled.` : ''),
    run: async () => {
      await request('DELETE', path`queues/${q.vhost}/${q.name}`);
      notify(`Deleted ${kind} ${q.name}.`);
      navigate([q.stream ? 'streams' : 'queues']);
    },
  });
}
