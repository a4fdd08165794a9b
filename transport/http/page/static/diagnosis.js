// This module turns the fields of a queue into a diagnosis, which is a short label, a tone for its
// badge, and advice.

import {formatDuration} from './format.js';

// A queue counts as backlogged once its oldest ready message has waited this long.
export const backlogAfterSeconds = 5;

// Fewer failing jobs than this say nothing about the consumer's dependencies.
const outageJobsMin = 3;

const perSecond = (queue, ...names) =>
  names.reduce((sum, name) => sum + (queue.message_stats?.[name + '_details']?.rate ?? 0), 0);
export const publishRate = queue => perSecond(queue, 'publish');
export const ackRate = queue => perSecond(queue, 'ack', 'deliver_no_ack', 'get_no_ack');

// isParking reports whether messages are meant to wait in a queue, as they are in a dead-letter
// queue or a delay queue.
export const isParking = q => q.backlog === 'kept' || q.backlog === 'scheduled';

// deliverableCount returns the ready messages that no order, concurrency limit or rate holds back.
// Only those can be a backlog. A stream's messages are not waiting for a consumer.
export const deliverableCount = q => (q.stream ? 0 : q.messages_ready - (q.messages_limited ?? 0));

// isLate reports whether a ready message has waited too long for a consumer.
export const isLate = q => !isParking(q) && q.oldest_message_age >= backlogAfterSeconds;

// isBlocked reports whether a queue needs attention even if none of its ready messages is late.
// Consumers look stuck for a moment when a burst begins, so ready messages must be late first.
export const isBlocked = q =>
  q.backlog === 'paused' || (q.backlog === 'stuck' && !deliverableCount(q));

// isFailing reports whether failures are the cause of a queue's backlog.
export const isFailing = q => q.backlog === 'failing' || q.backlog === 'retrying';

const backlogDiagnoses = {
  paused: {label: 'paused', tone: 'warning', advice: 'Resume the queue to deliver its messages.'},
  no_consumer: {
    label: 'no consumers',
    tone: 'bad',
    advice: 'Start a worker, or check its queue name and virtual host.',
  },
  stuck: {
    label: 'stuck consumers',
    tone: 'bad',
    advice: 'Restart the worker, or release its messages on the Consumers tab.',
  },
  slow: {
    label: 'falling behind',
    tone: 'warning',
    advice: 'Add workers, unless this is a brief spike.',
  },
};

// diagnoseBacklog explains why messages wait in a queue. It returns null if they do not, or if they
// are meant to.
export function diagnoseBacklog(q) {
  if (!isLate(q) && !isBlocked(q)) return null;
  if (isFailing(q)) return diagnoseFailures(q);
  if (q.backlog === 'catching_up')
    return {
      label: 'catching up',
      tone: 'info',
      advice: q.drain_time
        ? `At this rate, the spike will be cleared in ${formatDuration(q.drain_time)}.`
        : '',
    };
  return backlogDiagnoses[q.backlog] ?? {label: 'backlogged', tone: 'warning', advice: ''};
}

// diagnoseFailures distinguishes an outage, in which no job succeeds, from jobs that fail because
// of their content. It returns null if no job is failing.
export function diagnoseFailures(q) {
  const isLooping = q.backlog === 'failing';
  if (!q.messages_retrying && !isLooping) return null;
  const failing =
    q.messages_retrying + (isLooping ? deliverableCount(q) + q.messages_unacknowledged : 0);
  if (failing < outageJobsMin)
    return {
      label: failing > 1 ? 'few jobs failing' : 'one job failing',
      tone: 'warning',
      advice: 'A job that fails on every attempt is a poison job. Edit it or delete it.',
    };
  if (ackRate(q) > 0)
    return {
      label: 'some jobs failing',
      tone: 'warning',
      advice: 'Other jobs succeed. Check what the failing jobs have in common.',
    };
  return {
    label: 'all jobs failing',
    isOutage: true,
    tone: 'bad',
    // Without a back-off, one poison job can return to the head of the queue forever.
    advice: q.messages_retrying
      ? 'No job has succeeded in the last few seconds. A dependency may be down.'
      : 'No job succeeds. A dependency may be down, or a poison job may be blocking the queue.',
  };
}

// diagnose returns the diagnoses of a queue. The cause of its backlog comes first.
export const diagnose = q =>
  [!isFailing(q) && diagnoseBacklog(q), diagnoseFailures(q)].filter(Boolean);
