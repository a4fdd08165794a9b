// This component shows the buttons that replay and cancel the members of a batch.

import {html} from '../vendor/preact.js';
import {request} from '../api.js';
import {awaitsReplay, batchPath, hasEnded} from '../batches.js';
import {describeOutcome, undoAction} from '../moves.js';
import {canMove, usePermissions} from '../permissions.js';
import {refreshAll} from '../polling.js';
import {pluralize} from '../format.js';
import {confirm} from './dialog.js';
import {notify} from './notice.js';

export function BatchActions({batch: b}) {
  const can = usePermissions(b.vhost);
  return html`
    <div class="actions">
      ${b.dead_letters > 0 &&
      canMove(can) &&
      html`<button class="primary" onClick=${() => confirmReplay(b)}>Replay…</button>`}
      ${b.pending > 0 &&
      can('read') &&
      html`<button class="danger" onClick=${() => confirmCancel(b)}>Cancel batch…</button>`}
    </div>
  `;
}

// The node works on a large batch for up to 90 seconds.
const changeTimeoutMs = 110_000;

// change runs an action, and calls report with its result. If the action fails halfway, it reports
// the members that were changed until then, and throws.
async function change(b, action, report) {
  try {
    report(await request('POST', `${batchPath(b)}/${action}`, {timeoutMs: changeTimeoutMs}));
  } catch (error) {
    const result = partialResultOf(error);
    if (result) report(result);
    throw error;
  } finally {
    refreshAll();
  }
}

function partialResultOf(error) {
  try {
    const result = JSON.parse(error.body);
    return result.replayed || result.canceled ? result : null;
  } catch {
    return null;
  }
}

function confirmReplay(b) {
  const effect = hasEnded(b)
    ? 'The batch has ended, so its counts do not change and its completion job does not run again.'
    : 'Replayed members are pending again, so the batch waits for them.';
  const report = ({replayed: moved, left, move: name}) =>
    notify(
      describeOutcome({way: 'replay', moved, left}),
      moved > 0 ? undoAction({vhost: b.vhost, name, moved}) : undefined,
    );
  confirm({
    title: 'Replay the dead letters of this batch?',
    submitLabel: 'Replay',
    text: `The batch has ${pluralize(b.dead_letters, 'dead letter')}. Each one that you may read goes back to the queue where it failed. ${effect} You can undo this.`,
    run: () => change(b, 'replay', report),
  });
}

function describeCancellation(b) {
  if (hasEnded(b)) return 'The batch has ended, so its counts do not change.';
  if (b.state === 'open') return 'The batch stays open until its completion job is published.';
  if (awaitsReplay(b)) return 'The completion job keeps waiting for a replay of the dead letters.';
  return 'The completion job still runs, and receives the number of canceled members.';
}

function describeCanceled({canceled, batch: b}) {
  const text = `Canceled ${pluralize(canceled, 'member')}.`;
  if (!b || hasEnded(b) || b.pending === 0) return text;
  return `${text} Members stay pending while a worker has them, or if you may not read their queue.`;
}

const confirmCancel = b =>
  confirm({
    title: 'Cancel this batch?',
    submitLabel: 'Cancel batch',
    closeLabel: 'Keep batch',
    text: `This cancels the waiting and running members in the queues that you may read, as well as inner batches and members that are published later. A worker may still finish the member that it has. ${describeCancellation(b)} You cannot undo this.`,
    danger: true,
    run: () => change(b, 'cancel', result => notify(describeCanceled(result))),
  });
