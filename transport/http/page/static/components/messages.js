// These components list the messages of a queue that match the filter, without consuming them, and
// the jobs that wait elsewhere for that queue.

import {html, useState} from '../vendor/preact.js';
import {currentRoute, delayedPrefix, routeURL, updateQuery} from '../router.js';
import {encodeQuery, path} from '../api.js';
import {filterOf} from '../filters.js';
import {usePolling} from '../polling.js';
import {canMove, usePermissions} from '../permissions.js';
import {useStore} from '../store.js';
import {formatCount, pluralize} from '../format.js';
import {CompareHeaders} from './compare_headers.js';
import {FilterBar} from './filter_bar.js';
import {isDead, isWaiting, messageColumns, selectColumn} from './message_columns.js';
import {openMoveDialog} from './move_dialog.js';
import {Priorities} from './priorities.js';
import {Table} from './table.js';
import {ErrorMessage} from './error_message.js';

// MessageActions shows the buttons that apply to the given messages and that the user may use.
// onStart is called when the user confirms an action.
export function MessageActions({vhost, queue, filter, messages, onStart}) {
  const can = usePermissions(vhost);
  const canSend = canMove(can, queue);
  const open = way => () => openMoveDialog(way, vhost, queue, filter, onStart);
  return html`
    ${canSend &&
    messages.some(isDead) &&
    html`<button class="primary" onClick=${open('replay')}>Replay…</button>`}
    ${can('read', queue) &&
    messages.some(isWaiting) &&
    html`<button onClick=${open('hurry')}>Deliver now…</button>`}
    ${canSend && html`<button onClick=${open('move')}>Move…</button>`}
    ${can('read', queue) && html`<button class="danger" onClick=${open('delete')}>Delete…</button>`}
  `;
}

// Each place has its own list, which polls the node. NServiceBus uses up to 28 delay queues.
const placesMax = 5;

// Messages is the list of a queue or a delayed exchange. details is the queue's API object, if any.
export function Messages({vhost, queue, details}) {
  const {query} = useStore(currentRoute);
  const filter = filterOf(query);
  const isFiltered = Object.keys(filter).length > 0;
  const isExchange = queue.startsWith(delayedPrefix);
  // A job gets its key when it arrives, so those that wait elsewhere have none.
  const places = filter.key ? [] : placesOf(details, query.get('state'));
  const key = name => `${vhost}/${name}?${encodeQuery(filter)}`;
  return html`
    ${!isFiltered && !isExchange && html`<${Priorities} vhost=${vhost} queue=${queue} />`}
    <${FilterBar} hideStates=${isExchange} hasKeys=${Boolean(details?.scheduling?.['key-from'])} />
    <${MessageList}
      key=${key(queue)}
      ...${{vhost, queue, filter, isFiltered}}
      after=${query.get('after')}
      onPage=${after => updateQuery({after})}
      pageSize=${50}
      empty=${places.length === 0 && describeEmpty(details, query.get('state'), isFiltered)}
    />
    ${places
      .slice(0, placesMax)
      .map(
        place => html`
          <${WaitingJobs}
            key=${key(place.queue)}
            ...${{vhost, place, isFiltered}}
            filter=${{...filter, bound_for: queue}}
          />
        `,
      )}
    ${places.length > placesMax &&
    html`
      <p class="muted">
        More jobs wait in ${pluralize(places.length - placesMax, 'other place')}. The links above
        the filter lead to them.
      </p>
    `}
  `;
}

function describeEmpty(details, state, isFiltered) {
  if (state === 'dead' && details?.messages_dead > 0 && !details.messages_dead_stored)
    return html`
      The dead letters of this queue are stored elsewhere. <a
        href=${routeURL(['dead'], {died_in: details.name})}
      >
        View dead letters
      </a>
    `;
  return isFiltered ? 'No messages match the filter.' : 'No messages are stored in this queue.';
}

// placesOf returns the other places that hold jobs for a queue, each as {queue, counts}. counts
// lists their jobs in the given state, or in any state.
function placesOf(details, state) {
  const places = new Map();
  for (const place of details?.waiting_in ?? []) {
    if (state && state !== place.state && state !== 'delayed') continue;
    if (!places.has(place.queue)) places.set(place.queue, {queue: place.queue, counts: []});
    places.get(place.queue).counts.push(`${formatCount(place.messages)} ${place.state}`);
  }
  return [...places.values()];
}

// WaitingJobs lists the jobs in a delayed exchange or a delay queue that the filter selects.
function WaitingJobs({vhost, place, filter, isFiltered}) {
  const [after, setAfter] = useState();
  const name = place.queue.startsWith(delayedPrefix)
    ? `exchange ${place.queue.slice(delayedPrefix.length)}`
    : `queue ${place.queue}`;
  return html`
    <section class="waiting-jobs" aria-label="Waiting in ${name}">
      <h2>
        Waiting in <bdi>${name}</bdi> <span class="muted">${place.counts.join(', ')}</span>
      </h2>
      <${MessageList}
        ...${{vhost, filter, isFiltered, after}}
        queue=${place.queue}
        onPage=${setAfter}
        pageSize=${20}
        empty=${isFiltered ? 'None of these jobs match the filter.' : 'These jobs have left.'}
      />
    </section>
  `;
}

// MessageList shows one page of messages, with the actions for the selected ones or for all. If
// there are none, it shows empty, which may be false.
function MessageList({vhost, queue, filter, isFiltered, after, onPage, pageSize, empty}) {
  const {data, error} = usePolling(path`queues/${vhost}/${queue}/messages`, {
    ...filter,
    after,
    limit: pageSize,
    truncate: 200,
  });
  const can = usePermissions(vhost);
  const [comparing, setComparing] = useState(false);
  // A message stays selected when it leaves the list. Otherwise a refresh could turn the buttons
  // for a selection into those for all messages just before a click.
  const [selection, setSelection] = useState(new Map());
  const clear = () => setSelection(new Map());
  const turnPage = to => () => {
    clear();
    onPage(to);
  };
  const messages = data?.messages;
  const columns = messageColumns(vhost, queue, filter, messages);
  if (can('read', queue)) columns.unshift(selectColumn(messages, selection, setSelection));
  const isSelecting = selection.size > 0;
  return html`
    ${(isSelecting || messages?.length > 0) &&
    html`
      <div class=${isSelecting ? 'bulk selecting' : 'bulk'}>
        <span class="muted" aria-live="polite">
          ${isSelecting
            ? describeSelection(selection, messages)
            : isFiltered
              ? 'All matching:'
              : 'All messages:'}
        </span>
        <${MessageActions}
          ...${{vhost, queue}}
          filter=${isSelecting ? {id: [...selection.keys()]} : filter}
          messages=${isSelecting ? [...selection.values()] : messages}
          onStart=${clear}
        />
        <button
          aria-pressed=${isSelecting ? undefined : comparing}
          onClick=${isSelecting ? clear : () => setComparing(!comparing)}
        >
          ${isSelecting ? 'Clear selection' : 'Compare headers'}
        </button>
      </div>
      ${comparing && html`<${CompareHeaders} vhost=${vhost} queue=${queue} filter=${filter} />`}
    `}
    <${ErrorMessage} error=${error} />
    ${(messages ? messages.length > 0 || data.next || empty : !error) &&
    html`
      <${Table}
        caption="Messages: ready messages by priority and age, then the others in order of arrival"
        columns=${columns}
        rows=${messages}
        id=${m => m.id}
        empty=${data?.next ? 'No match so far. Choose Next to search further.' : empty}
      />
    `}
    ${(after || data?.next) &&
    html`
      <nav class="pages" aria-label="Pages">
        ${after && html`<button onClick=${turnPage(undefined)}>First page</button>`}
        ${data?.next && html`<button onClick=${turnPage(data.next)}>Next</button>`}
      </nav>
    `}
  `;
}

function describeSelection(selection, messages = []) {
  const gone = selection.size - messages.filter(m => selection.has(m.id)).length;
  return `${formatCount(selection.size)} selected${gone ? ` (${gone} no longer listed)` : ''}:`;
}
