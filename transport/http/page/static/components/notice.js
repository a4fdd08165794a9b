// This module shows the results of the user's actions, and announces them to screen readers.

import {html, useEffect, useRef} from '../vendor/preact.js';
import {store, useStore} from '../store.js';
import {activeDialog, isFocusIdle} from './dialog.js';
import {LinkedText} from './manual_link.js';

const notices = store([]); // newest first

// Older moves can still be undone from the list in the dead letters view.
const shownMax = 2;
let lastID = 0;

// add shows a notice. It replaces earlier notices, except those that have an Undo button.
const add = notice => {
  notices.value = [{...notice, id: ++lastID}, ...notices.value.filter(n => n.action)].slice(
    0,
    shownMax,
  );
};

// notify shows a text. The optional action is {name, run, moveName} and adds a button, such as Undo
// for the named move.
export const notify = (text, action) => add({text, action});

// notifyError shows why an action failed.
export const notifyError = error => add({text: error.message, isError: true});

// removeUndo removes the notice that offers to undo a move.
export const removeUndo = moveName => {
  notices.value = notices.value.filter(n => n.action?.moveName !== moveName);
};

// Errors have no timeout.
const noticeMs = 12_000;
// An undo is offered for as long as the cluster keeps deleted messages.
const undoNoticeMs = 10 * 60_000;

export const Notices = () => html`
  <div class="notices" role="status" aria-live="polite">
    ${useStore(notices).map(n => html`<${Notice} key=${n.id} notice=${n} />`)}
  </div>
`;

function Notice({notice: {id, text, action, isError}}) {
  const button = useRef();
  const offered = useRef(false);
  const isDialogOpen = useStore(activeDialog) !== null;
  const dismiss = () => {
    notices.value = notices.value.filter(n => n.id !== id);
  };
  const dismissAndRefocus = () => {
    dismiss();
    document.querySelector('main').focus({preventScroll: true});
  };
  useEffect(() => {
    if (isError) return;
    const timer = setTimeout(dismiss, action ? undoNoticeMs : noticeMs);
    return () => clearTimeout(timer);
  }, []);
  // The button that the user clicked may have disappeared with its message. Move the focus to Undo,
  // unless the user is working elsewhere.
  useEffect(() => {
    if (isDialogOpen || offered.current) return;
    offered.current = true;
    if (isFocusIdle()) button.current?.focus();
  }, [isDialogOpen]);
  return html`
    <div class="notice ${isError ? 'bad' : ''}">
      <span id="notice-${id}"><${LinkedText} text=${text} /></span>
      ${action &&
      html`
        <button
          ref=${button}
          data-undo
          aria-describedby="notice-${id}"
          onClick=${() => {
            dismissAndRefocus();
            action.run();
          }}
        >
          ${action.name}
        </button>
      `}
      <button class="quiet" aria-label="Dismiss" onClick=${dismissAndRefocus}>✕</button>
    </div>
  `;
}
