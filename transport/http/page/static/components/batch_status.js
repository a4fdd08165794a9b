// These components say in words what a batch is waiting for or how it has ended, and explain the
// jobs that came too late for it.

import {html} from '../vendor/preact.js';
import {awaitsReplay, hasEnded} from '../batches.js';
import {formatRelativeTime, formatTime, formatTimeUntil, pluralize} from '../format.js';

export const BatchStatus = ({batch: b}) => html`<p class="lead">${describeBatch(b)}</p>`;

function describeBatch(b) {
  if (hasEnded(b)) return describeEnd(b);
  return b.state === 'open' ? describeOpen(b) : describeSealed(b);
}

// The cluster keeps an open batch for this long after its last pending member has finished.
const keepMs = 24 * 3600_000;

function describeOpen(b) {
  const text = 'The batch stays open until a completion job is published with the name of the batch in the header x-after-batch.';
  if (b.pending > 0) return `${text} It has ${pluralize(b.pending, 'pending member')}, and more can be added.`;
  const forgottenAt = new Date(b.changed_at).getTime() + keepMs;
  return `${text} No member is pending, so it is forgotten ${formatTimeUntil(forgottenAt)} unless a job arrives.`;
}

const deletedQueue = 'triagemq.deleted';

const isCompletionJobDeleted = b => !hasEnded(b) && b.completion_queue === deletedQueue;

function describeSealed(b) {
  if (isCompletionJobDeleted(b))
    return (
      'The completion job has been deleted. Unless you undo the deletion, the batch ends as abandoned. ' +
      'Publishing another completion job does not help. The command "triagemq message moves" lists the operations to undo.'
    );
  const awaited = [
    b.pending > 0 && `${pluralize(b.pending, 'member')} to finish`,
    awaitsReplay(b) && `${pluralize(b.dead_letters, 'dead letter')} to be replayed or deleted`,
  ].filter(Boolean);
  if (awaited.length === 0) return 'No member is pending, so the batch is about to end. Its completion job will run, unless it has been deleted.';
  return (
    `The completion job is waiting for ${awaited.join(', and for ')}. ` +
    `It stops waiting ${formatTimeUntil(b.timeout_at)} (${formatTime(b.timeout_at)}) at the latest.`
  );
}

const outcomeTexts = {
  succeeded: 'No member failed or was canceled, so the completion job no longer waits for the batch.',
  incomplete: 'Some members failed or were canceled. The completion job has their numbers, and no longer waits for the batch.',
  'timed-out': 'The batch timed out, so the completion job was released without waiting any longer.',
  forced: 'The completion job was released before the batch was complete or had timed out.',
  abandoned: 'Its completion job was deleted or canceled, and never ran. Publishing another one does not help.',
};

const canceledText = 'It was canceled, and the completion job no longer waits for it.';

const describeEnd = b =>
  [
    `The batch ended ${formatRelativeTime(b.ended_at)}.`,
    b.canceled_by && b.outcome === 'incomplete' ? canceledText : outcomeTexts[b.outcome],
    b.pending > 0 && 'The counts are from that moment, so the pending members may have finished since.',
  ]
    .filter(Boolean)
    .join(' ');

// BatchWarnings explains the counts late and repeated.
export const BatchWarnings = ({batch: b}) => html`
  ${b.late > 0 &&
  html`
    <p class="callout warning">
      <b>${pluralize(b.late, 'member')} arrived after the end.</b> Late members ${b.canceled_by ? 'of a canceled batch are dropped' : 'run as ordinary jobs'}, and are not in the counts above. Give each batch a new name, and publish its completion job last.
    </p>
  `}
  ${b.repeated > 0 &&
  html`
    <p class="callout warning">
      <b>${pluralize(b.repeated, 'further completion job was', 'further completion jobs were')} dropped.</b> Only the first one counts${isCompletionJobDeleted(b) || b.outcome === 'abandoned'
        ? ', even after it has been deleted.'
        : '. That is harmless if the publisher resent it, but if two batches used this name, the completion job of the second batch does not run.'}
    </p>
  `}
`;
