// This dialog copies a time range of a stream into a queue. It first counts the messages, and then
// shows the progress.

import {html, useEffect, useRef, useState} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {advanceCopy, planCopy, toAPITime, toLocalTime} from '../streams.js';
import {formatCount, pluralize} from '../format.js';
import {Form, openDialog} from './dialog.js';
import {QueuePicker} from './move_dialog.js';
import {notify} from './notice.js';
import {PartitionSelect} from './stream_partitions.js';
import {TextInput} from './text_input.js';
import {LinkedText} from './manual_link.js';

export const openCopyDialog = (vhost, stream, partitions) =>
  openDialog(RangeDialog, {vhost, stream, partitions});

function RangeDialog({vhost, stream, partitions, close}) {
  const {query} = currentRoute.value;
  const [to, setTo] = useState('');
  const [since, setSince] = useState(toLocalTime(query.get('since')));
  const [until, setUntil] = useState('');
  const [filter, setFilter] = useState(query.get('filter') ?? '');
  const [partition, setPartition] = useState(partitions > 1 ? (query.get('partition') ?? '0') : undefined);
  const range = {to, partition, since: toAPITime(since), until: toAPITime(until), filter: filter || undefined};
  const key = JSON.stringify(range);
  const [counted, setCounted] = useState({});
  useEffect(() => {
    let isWanted = true;
    if (to)
      planCopy(vhost, stream, range, () => isWanted).then(
        plan => isWanted && setCounted({key, plan}),
        error => isWanted && setCounted({key, error}),
      );
    return () => {
      isWanted = false;
    };
  }, [key]);
  const {plan, error} = counted.key === key ? counted : {};
  const time = {type: 'datetime-local', step: 1};
  return html`
    <${Form}
      title="Copy messages to a queue"
      submitLabel=${plan?.expected ? `Copy ${pluralize(plan.expected, 'message')}` : 'Copy'}
      ready=${plan?.expected > 0}
      run=${() => openDialog(ProgressDialog, {start: plan})}
      staysOpen
      close=${close}
    >
      <${QueuePicker} vhost=${vhost} onSelect=${setTo} />
      <${PartitionSelect} count=${partitions} value=${partition} onChange=${setPartition} />
      <label>
        From <span class="muted">(leave empty for the oldest message)</span>
        <${TextInput} name="since" ...${time} value=${since} onChange=${setSince} />
      </label>
      <label>
        Until <span class="muted">(leave empty for the newest message)</span>
        <${TextInput} name="until" ...${time} value=${until} onChange=${setUntil} />
      </label>
      <label>
        Filter value <${TextInput} name="filter" placeholder="any" value=${filter} onChange=${setFilter} />
      </label>
      <p id="dialog-text" aria-live="polite">
        ${error ? html`<span class="failure"><${LinkedText} text=${error.message} /></span>` : describePlan(plan, to)}
      </p>
    <//>
  `;
}

function describePlan(plan, to) {
  if (!plan) return to ? 'Counting…' : 'Choose a destination queue.';
  if (!plan.expected) return 'This range has no matching messages.';
  const source = plan.body.partition ? ` of partition ${plan.body.partition}` : '';
  return `${pluralize(plan.expected, 'message')}${source} will be copied to ${to}. The stream does not change. You cannot undo a copy.`;
}

const describeProgress = copy =>
  `Copied ${formatCount(copy.copied)} of ${pluralize(copy.expected, 'message')} to ${copy.body.to}.` +
  (copy.missed ? ` Retention removed ${pluralize(copy.missed, 'message')} during the copy.` : '');

// ProgressDialog runs a copy. If it is closed, the copy stops after the current request, and a
// notice offers to continue.
function ProgressDialog({start, close}) {
  const [copy, setCopy] = useState(start);
  const [failure, setFailure] = useState(null);
  const [attempt, setAttempt] = useState(0);
  const isOpen = useRef(true);
  const onClose = useRef(null);
  useEffect(
    () => () => {
      isOpen.current = false;
      onClose.current?.();
    },
    [],
  );
  const run = async () => {
    let current = copy;
    const report = () =>
      notify(
        describeProgress(current),
        !current.done && {name: 'Continue', run: () => openDialog(ProgressDialog, {start: current})},
      );
    onClose.current = null;
    setFailure(null);
    try {
      while (!current.done && isOpen.current) setCopy((current = await advanceCopy(current)));
    } catch (error) {
      setFailure(error);
    }
    if (!isOpen.current) return report();
    onClose.current = report;
    if (current.done) close();
  };
  useEffect(() => void run(), [attempt]);
  return html`
    <h2 id="dialog-title">Copying messages</h2>
    <p id="dialog-text" aria-live="polite">${describeProgress(copy)}</p>
    <progress aria-label="Progress" max=${copy.expected} value=${copy.copied} />
    <p class="muted">Keep this page open. If the copy stops, you can continue it without duplicates.</p>
    ${failure && html`<p class="failure" role="alert"><${LinkedText} text=${failure.message} /></p>`}
    <div class="buttons">
      <button onClick=${close}>Stop</button>
      ${failure && html`<button class="primary" onClick=${() => setAttempt(attempt + 1)}>Try again</button>`}
    </div>
  `;
}
