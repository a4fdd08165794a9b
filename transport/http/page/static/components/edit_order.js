// This component says what an edit does to the order of a key.

import {html} from '../vendor/preact.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {useLoadingField} from './dialog.js';
import {isDead, isWaiting} from './message_columns.js';

// The API has the field edit_keeps_place only for the messages of an ordered queue.
export const isOrdered = m => m.edit_keeps_place !== undefined;

// EditOrder takes the rows of the header editor, and the destination that the user has entered.
export function EditOrder({vhost, queue, message: m, headers, to}) {
  // A dead letter returns to the queue where it failed, so the order of that queue matters.
  const home = isDead(m) ? m.died_in : isOrdered(m) && queue;
  const {data, error} = usePolling(
    home ? path`queues/${vhost}/${home}` : null,
    {columns: 'scheduling'},
    {intervalMs: 60_000},
  );
  useLoadingField(Boolean(home) && !data && !error);
  const scheduling = data?.scheduling ?? {};
  if (isDead(m))
    return scheduling['key-ordered']
      ? warning('The copy joins the back of its key.', `Later jobs of the key in ${home} may already have run.`)
      : null;
  if (!isOrdered(m)) return null;
  const overtaken = 'The later jobs of its key will not wait for it.';
  if (to !== queue) return warning('The job leaves its ordered queue.', overtaken);
  const keyHeader = /^header:(.*)$/s.exec(scheduling['key-from'] ?? '')?.[1];
  if (changesHeader(m, headers, keyHeader))
    return warning(`The job moves to the back of another key, because you changed ${keyHeader}.`, overtaken);
  if (!m.edit_keeps_place)
    return warning(
      'The job moves to the back of its key.',
      `${overtaken} An edit keeps a job’s place once the cluster has reached feature level 5.`,
    );
  return html`
    <p class="callout" role="status">
      <b>The job keeps its place in its ordered key.</b> Later jobs of the key still wait for it.
      ${isWaiting(m) && ' Its delay ends with the edit.'}
    </p>
  `;
}

const warning = (effect, detail) =>
  html`<p class="callout warning" role="status"><b>${effect}</b> ${detail}</p>`;

// changesHeader compares texts, because the number 17 and the string "17" are the same key.
function changesHeader(m, rows, name) {
  if (name === undefined) return false;
  const before = m.properties.headers?.[name] ?? '';
  const row = rows.find(row => row.name === name);
  if (!row) return before !== '';
  return row.text !== (row.original?.name === name ? row.original.text : String(before));
}

// describePlace returns a sentence for the field kept_place in the response to an edit.
export function describePlace(keptPlace) {
  if (keptPlace === undefined) return '';
  return keptPlace ? ' It kept its place in its key.' : ' It did not keep its place in its key.';
}
