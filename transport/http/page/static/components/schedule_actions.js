// This component shows the buttons that act on a schedule.

import {html} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {request} from '../api.js';
import {refreshAll} from '../polling.js';
import {toSentence} from '../format.js';
import {schedulePath} from '../schedules.js';
import {confirm} from './dialog.js';
import {notify, notifyError} from './notice.js';
import {openEditScheduleDialog} from './schedule_dialog.js';

// ScheduleActions leaves out Edit and Delete if it is in a row of the list.
export function ScheduleActions({schedule: s, inRow}) {
  if (!s.can_change) return null;
  const toggle = s.paused ? 'Resume' : 'Pause';
  return html`
    <button aria-label="Run now… ${s.name}" onClick=${() => confirmRun(s)}>Run now…</button> <button
      class=${s.paused && !inRow ? 'primary' : ''}
      aria-label="${toggle} ${s.name}"
      onClick=${() => togglePause(s).catch(notifyError)}
    >
      ${toggle}
    </button>
    ${!inRow &&
    html`
      ${!s.content_hidden &&
      html`<button onClick=${() => openEditScheduleDialog(s).catch(notifyError)}>Edit…</button>`}
      <button class="danger" onClick=${() => confirmDelete(s)}>Delete…</button>
    `}
  `;
}

const act = (s, action) => request('POST', schedulePath(s) + '/actions', {body: {action}});

async function togglePause(s) {
  await act(s, s.paused ? 'resume' : 'pause');
  notify(
    s.paused
      ? `Resumed schedule ${s.name}.`
      : `Paused schedule ${s.name}. Its runs are skipped until you resume it.`,
  );
  refreshAll();
}

const confirmRun = s =>
  confirm({
    title: `Run schedule ${s.name} now?`,
    submitLabel: 'Publish message',
    text: 'This publishes the schedule’s message once. The regular runs are not affected.',
    run: async () => {
      const {outcome, reason} = await act(s, 'run');
      refreshAll();
      if (outcome !== 'published') throw new Error(`Nothing was published. ${toSentence(reason)}`);
      notify(`Published the message of schedule ${s.name}.`);
    },
  });

const confirmDelete = s =>
  confirm({
    title: `Delete schedule ${s.name}?`,
    danger: true,
    submitLabel: 'Delete schedule',
    text: 'The schedule will not run again. Messages that it has already published are not affected.',
    run: async () => {
      await request('DELETE', schedulePath(s));
      notify(`Deleted schedule ${s.name}.`);
      navigate(['schedules']);
    },
  });
