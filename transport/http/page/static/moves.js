// This module starts and tracks moves: replay, move, delete, deliver now and undo. The cluster runs
// a move even if the page is closed, and the UI only polls its progress.

import {get, path, request} from './api.js';
import {refreshAll} from './polling.js';
import {notify, notifyError, removeUndo} from './components/notice.js';
import {store} from './store.js';
import {formatCount, formatList, pluralize} from './format.js';

// moveKinds has the button label and the past-tense verb for each kind of move. A final move cannot
// be undone.
export const moveKinds = {
  replay: {name: 'Replay', done: 'Replayed'},
  move: {name: 'Move', done: 'Moved'},
  delete: {name: 'Delete', done: 'Deleted'},
  'delete forever': {name: 'Delete', done: 'Permanently deleted', final: true},
  edit: {name: 'Edit and replay', done: 'Edited'},
  hurry: {name: 'Deliver now', done: 'Ended the delay of', final: true},
  undo: {name: 'Undo', done: 'Restored', final: true},
};

// moveKind looks up a kind of move, with a fallback for kinds that only newer nodes have.
export const moveKind = name => moveKinds[name] ?? {name, done: `${name}:`, final: true};

// activeMove is the API's status of the latest move that this page started, or null once it has
// ended.
export const activeMove = store(null);

const movePath = ({vhost, queue, way}) => path`queues/${vhost}/${queue}/messages/${way}`;

// previewMove counts exactly what a move would do, and returns {moved, left, early, to}. Each dry
// run scans for at most five seconds, and the next one continues from its cursor.
export async function previewMove(move) {
  const sum = {moved: 0, left: 0, early: 0, to: {}};
  for (let query = {...move.query, dry_run: true}; ;) {
    const response = await request('POST', movePath(move), {query});
    sum.moved += response.moved;
    sum.left += response.left;
    sum.early += response.early ?? 0;
    for (const [queue, n] of Object.entries(response.to ?? {}))
      sum.to[queue] = (sum.to[queue] ?? 0) + n;
    if (response.next === null) return sum;
    query = {...query, name: response.name, up_to: response.up_to, after: response.next};
  }
}

// newName generates a move's name in the browser, so that a request that is resent after a lost
// response does not start a second move.
const newName = () =>
  Array.from(
    crypto.getRandomValues(new Uint8Array(10)),
    b => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'[b & 31],
  ).join('');

const startInBackground = (url, query) =>
  request('POST', url, {query: {...query, background: true, name: newName()}});

// startMove starts a background move, and returns its status for trackMove.
export const startMove = move => startInBackground(movePath(move), {...move.query, rate: move.rate});

// undoMove reverses a move.
export async function undoMove({vhost, name, moved}) {
  await trackMove(await startInBackground(path`moves/${vhost}/${name}/undo`), moved);
  removeUndo(name);
}

// undoAction returns the Undo button for the notice about a move.
export const undoAction = move => ({
  name: 'Undo',
  moveName: move.name,
  run: () => undoMove(move).catch(notifyError),
});

export const cancelMove = ({vhost, name}) => request('DELETE', path`moves/${vhost}/${name}`);

// isTemporary reports whether the node was unreachable or busy. The move continues in that case.
const isTemporary = ({status}) => !status || status >= 502;

const firstPollMs = 50;
const maxPollMs = 400;

// trackMove polls a move until it ends, and shows the outcome. For an undo, expected is the number
// of messages in the original move.
export async function trackMove(move, expected) {
  activeMove.value = move;
  for (let wait = firstPollMs; move.state === 'running'; wait = Math.min(2 * wait, maxPollMs)) {
    await new Promise(resolve => setTimeout(resolve, wait));
    move = await get(path`moves/${move.vhost}/${move.name}`).catch(error =>
      isTemporary(error) ? move : {...move, state: 'failed', reason: error.message},
    );
    if (activeMove.value?.name === move.name) activeMove.value = move;
  }
  if (activeMove.value?.name === move.name) activeMove.value = null;
  refreshAll();
  if (move.state === 'failed') notifyError(new Error(move.reason));
  else
    notify(
      describeOutcome(move, expected),
      moveKind(move.way).final || !move.moved ? undefined : undoAction(move),
    );
}

// skipCause explains the API's count `left` for a move.
export function skipCause({way, set_headers: changesHeaders}) {
  if (way === 'undo')
    return 'A message cannot be restored if it has been consumed or moved again, or if its original queue is full or was deleted.';
  if (way === 'hurry')
    return 'A message is skipped if it is not waiting, if it has expired or if no queue can accept it. A completion job that is waiting for its batch is skipped unless you select it by its ID.';
  return (
    `A message is skipped if it is ${way === 'replay' ? 'not a dead letter, if it is unacked,' : 'unacked'} or if no queue can accept it.` +
    (changesHeaders
      ? ' So is one whose headers would be too large, or whose routing key your topic permissions forbid.'
      : '')
  );
}

export function describeOutcome(move, expected) {
  const {way, state, moved, left, outcome} = move;
  const early = state === 'cancelled' ? ' before the operation was stopped' : '';
  if (outcome) return describeUndo(moved, outcome, early);
  // Below feature level 4, the cluster does not record the outcome of an undo.
  if (expected > moved)
    return (
      `Restored ${formatCount(moved)} of ${pluralize(expected, 'message')}${early}.` +
      (early ? '' : ' ' + skipCause(move))
    );
  return (
    `${moveKind(way).done} ${pluralize(moved, 'message')}${early}.` +
    (moved ? describeHeaderChanges(move) : '') +
    (left ? ` Skipped ${pluralize(left, 'message')}. ${skipCause(move)}` : '')
  );
}

const describeHeaderChanges = ({set_headers: set = [], remove_headers: removed = []}) =>
  (set.length ? ` Set ${formatList(set.map(text => text.slice(0, 80)))}.` : '') +
  (removed.length ? ` Removed ${formatList(removed)}.` : '');

// describeUndo says what has become of each message of the move that was undone.
function describeUndo(moved, o, early) {
  const sentence = (n, one, many) =>
    n > 0 && pluralize(n, `message ${one}.`, `messages ${many}.`);
  const movedBack = moved - o.returned;
  const [orOne, orMany] = o.all_queues
    ? ['', '']
    : [', or is in a queue that you may not read', ', or are in queues that you may not read'];
  const noRoom = 'no room, because the original queue is full or was deleted';
  return [
    o.returned > 0 || early
      ? `Restored ${pluralize(o.returned, 'message')}${early}.`
      : !moved && 'Nothing to undo.',
    sentence(
      movedBack,
      'failed again, and was moved back with the new failure history',
      'failed again, and were moved back with the new failure history',
    ),
    sentence(
      o.failed_again - movedBack,
      'failed again, and stays where it is',
      'failed again, and stay where they are',
    ),
    sentence(o.processed, `was already processed${orOne}`, `were already processed${orMany}`),
    sentence(o.unacked, 'is with a consumer now', 'are with consumers now'),
    sentence(o.no_room, `has ${noRoom}`, `have ${noRoom}`),
    sentence(
      o.moved_again,
      'was moved again by a later operation',
      'were moved again by a later operation',
    ),
    sentence(o.expired, 'is no longer kept for an undo', 'are no longer kept for an undo'),
    sentence(
      o.already_undone,
      'was moved back by an earlier undo',
      'were moved back by an earlier undo',
    ),
  ]
    .filter(Boolean)
    .join(' ');
}
