// This module derives rates and counts from the fields of a queue.

const perSecond = (queue, ...names) =>
  names.reduce((sum, name) => sum + (queue.message_stats?.[name + '_details']?.rate ?? 0), 0);
export const publishRate = queue => perSecond(queue, 'publish');
export const ackRate = queue => perSecond(queue, 'ack', 'deliver_no_ack', 'get_no_ack');

// isParking reports whether messages are meant to wait in a queue, as they are in a dead-letter
// queue or a delay queue.
export const isParking = q => q.backlog === 'kept' || q.backlog === 'scheduled';

// deliverableCount returns the ready messages that no order, concurrency limit or rate holds back.
// A stream's messages are not waiting for a consumer.
export const deliverableCount = q => (q.stream ? 0 : q.messages_ready - (q.messages_limited ?? 0));

// oldestAge returns how many seconds the oldest ready job has waited, or undefined if there is none.
// Older nodes do not know the age of a job that a limit holds back.
export function oldestAge(q) {
  if (q.messages_ready > 0 && typeof q.oldest_ready_age === 'number') return q.oldest_ready_age;
  return deliverableCount(q) ? q.oldest_message_age : undefined;
}
