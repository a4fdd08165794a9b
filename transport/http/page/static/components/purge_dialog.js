// This dialog purges a queue. Like the CLI, it deletes the messages with a move, because the API's
// purge can neither be undone nor report how many messages it removed.

import {html, useState} from '../vendor/preact.js';
import {startMove, trackMove} from '../moves.js';
import {pluralize} from '../format.js';
import {Form, openDialog} from './dialog.js';
import {notifyError} from './notice.js';

// openPurgeDialog opens the dialog. counts has the current numbers of the queue's messages.
export const openPurgeDialog = (queue, counts) => openDialog(PurgeDialog, {queue, counts});

function PurgeDialog({queue: q, counts, close}) {
  // The messages in this queue have been deleted once, and there is no other place to keep them.
  const isAlwaysForever = q.name === 'triagemq.deleted';
  const [forever, setForever] = useState(isAlwaysForever);
  const run = async () => {
    const started = await startMove({way: 'delete', vhost: q.vhost, queue: q.name, query: {forever}});
    trackMove(started).catch(notifyError);
  };
  return html`
    <${Form}
      title="Purge queue ${q.name}?"
      submitLabel=${forever ? 'Purge permanently' : 'Purge queue'}
      danger
      focusesCancel
      ...${{run, close}}
    >
      <p id="dialog-text" aria-live="polite">${describePurge(counts, forever)}</p>
      ${!isAlwaysForever &&
      html`
        <label class="check">
          <input
            type="checkbox"
            checked=${forever}
            onChange=${event => setForever(event.target.checked)}
          /> Purge permanently (frees memory sooner but cannot be undone)
        </label>
      `}
    <//>
  `;
}

const describePurge = (counts, forever) =>
  [
    `This deletes all messages that are waiting in the queue, currently ${pluralize(counts.messages_ready + counts.messages_delayed, 'message')}.`,
    counts.messages_unacknowledged && 'Unacked messages are not affected.',
    counts.waiting_in?.length &&
      'Jobs that wait in a delay queue or a delayed exchange will still arrive.',
    forever
      ? 'You cannot undo this.'
      : 'You can undo this for ten minutes. Until then, the messages still use memory or disk space.',
  ]
    .filter(Boolean)
    .join(' ');
