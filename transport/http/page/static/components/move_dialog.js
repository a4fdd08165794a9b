// This dialog previews exactly how many messages a move affects and where they will go.

import {html, useEffect, useState} from '../vendor/preact.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {moveKinds, previewMove, skipCause, startMove, trackMove} from '../moves.js';
import {formatCount, formatList, pluralize} from '../format.js';
import {Form, openDialog} from './dialog.js';
import {HeaderChanges, headerQuery} from './header_changes.js';
import {notifyError} from './notice.js';
import {LinkedText} from './manual_link.js';

// openMoveDialog opens the dialog for the messages of a queue that match a filter. onStart, if
// given, is called when the user confirms.
export const openMoveDialog = (way, vhost, queue, filter, onStart) =>
  openDialog(MoveDialog, {way, vhost, queue, filter, onStart});

// openJobMoveDialog opens the dialog for one job that a search has found.
export const openJobMoveDialog = (way, title, {vhost, queue, id}) =>
  openDialog(MoveDialog, {way, title, vhost, queue, filter: {id}});

function MoveDialog({way, title = titles[way], vhost, queue, filter, onStart, close}) {
  const [headers, setHeaders] = useState([]);
  const [to, setTo] = useState('');
  const [forever, setForever] = useState(false);
  const [preview, setPreview] = useState({});
  const query = {...filter, to: to || undefined, forever: forever ? 'true' : undefined};
  const move = {way, vhost, queue, query};
  const countable = way !== 'move' || to;
  useEffect(() => {
    let canceled = false;
    setPreview({});
    if (countable)
      previewMove(move).then(
        sum => canceled || setPreview({sum}),
        error => canceled || setPreview({error}),
      );
    return () => {
      canceled = true;
    };
  }, [to]);
  const {sum, error} = preview;
  // The dialog stays open until the move has been accepted, so that a mistake can be corrected.
  const run = async form => {
    const started = await startMove({
      ...move,
      query: {...query, ...headerQuery(headers)},
      rate: form.get('rate'),
    });
    onStart?.();
    trackMove(started).catch(notifyError);
  };
  const sends = way === 'replay' || way === 'move';
  return html`
    <${Form}
      title=${title}
      submitLabel=${sum?.moved
        ? submitLabelFor(way, pluralize(sum.moved, 'message'))
        : moveKinds[way].name}
      danger=${way === 'delete'}
      ready=${sum?.moved > 0}
      run=${run}
      close=${close}
    >
      ${way === 'move' &&
      html`<${QueuePicker} vhost=${vhost} exclude=${queue} onSelect=${setTo} />`}
      <p id="dialog-text" aria-live="polite">
        ${error
          ? html`<span class="failure"><${LinkedText} text=${error.message} /></span>`
          : sum
            ? describePreview(forever ? 'delete forever' : way, sum, queue)
            : countable
              ? 'Counting…'
              : 'Choose a destination queue.'}
      </p>
      ${way === 'delete' &&
      html`
        <label class="check">
          <input
            type="checkbox"
            checked=${forever}
            onChange=${event => setForever(event.target.checked)}
          /> Delete permanently (frees memory sooner but cannot be undone)
        </label>
      `}
      ${sends &&
      sum?.moved > 0 &&
      html`
        <${HeaderChanges} ...${{vhost, queue, filter}} rows=${headers} onChange=${setHeaders} />
      `}
      ${sends &&
      sum?.moved > 1 &&
      html`
        <label>
          Rate limit <input
            name="rate"
            type="number"
            min="1"
            max="100000"
            class="short"
          /> messages per second <span class="muted">(leave empty for no limit)</span>
        </label>
      `}
    <//>
  `;
}

const titles = {
  replay: 'Replay dead letters',
  move: 'Move messages to another queue',
  delete: 'Delete messages',
  hurry: 'Deliver waiting jobs now',
};

const submitLabelFor = (way, messages) =>
  way === 'hurry' ? `Deliver ${messages} now` : `${moveKinds[way].name} ${messages}`;

function describePreview(way, {moved, left, early, to}, queue) {
  const skipped = left ? ` ${pluralize(left, 'message')} will be skipped. ${skipCause({way})}` : '';
  if (!moved) return 'This action would not affect any messages.' + skipped;
  const targets = Object.entries(to);
  const messages = pluralize(moved, 'message');
  const description = {
    replay: `${messages} will be sent back${targets.length > 1 ? ': ' + formatList(targets.map(([name, n]) => `${formatCount(n)} to ${name}`)) : ` to ${targets[0]?.[0]}`}. A replay removes the dead-letter headers and resets the failure count.`,
    move: `${messages} will be moved from ${queue} to ${targets[0]?.[0]}.`,
    delete: `${messages} will be deleted from ${queue}. You can undo this for ten minutes.`,
    'delete forever': `${messages} will be permanently deleted from ${queue}. You cannot undo this.`,
    hurry: `${messages} will skip the remaining delay and become ready for delivery.`,
  }[way];
  const warning = early ? ` This makes ${pluralize(early, 'scheduled job')} ready at once, ahead of the due time.` : '';
  return description + warning + skipped;
}

// QueuePicker is an input that suggests the names of queues, but not those of streams.
export function QueuePicker({vhost, exclude, onSelect}) {
  const [text, setText] = useState('');
  const {data} = usePolling(
    path`queues/${vhost}`,
    {page: 1, page_size: 20, name: text, columns: 'name,type'},
    {intervalMs: 60_000},
  );
  const names = (data?.items ?? [])
    .filter(q => q.name !== exclude && q.type !== 'stream')
    .map(q => q.name);
  const chosen = names.includes(text) ? text : '';
  useEffect(() => onSelect(chosen), [chosen]);
  return html`
    <label>
      Destination queue <input
        list="targets"
        autofocus
        autocomplete="off"
        spellcheck=${false}
        value=${text}
        onInput=${event => setText(event.target.value)}
      />
    </label>
    <datalist id="targets">${names.map(name => html`<option value=${name} />`)}</datalist>
    ${data?.filtered_count === 0 && html`<p class="failure">No queue name contains “${text}”.</p>`}
  `;
}
