// This module describes streams, and copies their messages into queues.

import {path, request} from './api.js';
import {formatBytes, formatDuration} from './format.js';

// describeRetention says how much a stream keeps, given the field "stream" of its API object.
export function describeRetention(s) {
  const limits = [
    s.max_age_seconds && `for ${formatDuration(s.max_age_seconds)}`,
    s.max_bytes && `up to ${formatBytes(s.max_bytes)}${s.partitions > 1 ? ' per partition' : ''}`,
  ].filter(Boolean);
  const sentences = [
    limits.length > 0 && `It keeps messages ${limits.join(' and ')}.`,
    s.compacted && 'Compaction removes the older messages of each key.',
  ].filter(Boolean);
  return sentences.join(' ') || 'It has no retention limit, so it grows until the disk is full.';
}

// toAPITime converts the value of a datetime-local input. An empty value gives undefined.
export const toAPITime = local => (local ? new Date(local).toISOString() : undefined);

// toLocalTime converts a time for a datetime-local input. It returns '' for an invalid one.
export function toLocalTime(time) {
  const date = new Date(time ?? NaN);
  if (isNaN(date)) return '';
  return new Date(date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

// newCopy returns a copy that has not begun. range has the API's fields, such as to and since. The
// ID lets any request be repeated without creating duplicates.
export const newCopy = (vhost, stream, range) => ({
  url: path`streams/${vhost}/${stream}/copy`,
  body: {offset: 'first', ...range, id: crypto.getRandomValues(new Uint32Array(3)).join('-')},
  copied: 0,
  missed: 0,
  done: false,
});

// A copy stops if the node asks for a longer wait than this, as it does at a publish rate of 0.
const retrySecondsMax = 30;

// advanceCopy sends the next request of a copy, and returns its new state. If the publish rate of
// the virtual host refuses the request, it waits and returns the same state.
export async function advanceCopy(copy) {
  let r;
  try {
    r = await request('POST', copy.url, {body: copy.body});
  } catch (error) {
    if (error.status !== 429 || !error.retrySeconds || error.retrySeconds > retrySecondsMax)
      throw error;
    await new Promise(resolve => setTimeout(resolve, error.retrySeconds * 1000));
    return copy;
  }
  return {
    ...copy,
    body: {...copy.body, offset: r.next_offset, end_offset: r.end_offset},
    copied: copy.copied + r.copied + r.skipped, // A repeated request skips what its first attempt copied.
    missed: copy.missed + r.missed,
    done: r.done,
  };
}

// planCopy counts the messages of a range, and returns a new copy with that count in "expected".
// The copy leaves out messages that arrive later. The count stops early if isWanted returns false.
export async function planCopy(vhost, stream, range, isWanted) {
  let count = newCopy(vhost, stream, {...range, dry_run: true});
  do count = await advanceCopy(count);
  while (!count.done && isWanted());
  const copy = newCopy(vhost, stream, {...range, end_offset: count.body.end_offset});
  return {...copy, expected: count.copied};
}
