// A question that has to be answered or dismissed first.

import {html, useEffect, useRef, useState} from '../vendor/preact.js';
import {store, useStore} from '../store.js';

// asked is the question on the screen, null without one.
export const asked = store(null);

let opener = null; // what had the focus before

// isIdle tells whether the focus is nowhere in particular, or still where the last question left it.
export const isIdle = () => [document.body, document.querySelector('main'), opener].includes(document.activeElement);

// show opens a dialog: a component that gets {close}.
export const show = (Content, properties = {}) => {
  opener = document.activeElement;
  asked.value = {Content, properties};
};

export function Dialogs() {
  const now = useStore(asked);
  const element = useRef();
  useEffect(() => {
    if (now && !element.current.open) element.current.showModal();
    if (!now && opener && document.activeElement === document.body) (opener.isConnected && opener !== document.body ? opener : document.querySelector('main')).focus({preventScroll: true});
  }, [now]);
  if (!now) return null;
  const close = () => { asked.value = null; };
  const outside = event => { if (event.target === element.current) close(); };
  return html`<dialog ref=${element} onClose=${close} onMouseDown=${outside} aria-labelledby="dialog-title" aria-describedby="dialog-text"><${now.Content} ...${now.properties} close=${close} /></dialog>`;
}

// Form is a dialog's content: what it asks, and a button that does it. run may refuse with an error, which is shown where it happened.
export function Form({title, act, danger, run, close, ready = true, children}) {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState(null);
  const submit = async event => {
    event.preventDefault();
    if (busy || !ready) return;
    setBusy(true);
    setFailure(null);
    try {
      await run(new FormData(event.target));
      close();
    } catch (error) {
      setFailure(error);
      setBusy(false);
    }
  };
  return html`<form onSubmit=${submit}>
    <h2 id="dialog-title">${title}</h2>
    ${children}
    ${failure && html`<p class="failure" role="alert">${failure.message}</p>`}
    <div class="buttons">
      <button type="button" class="quiet" onClick=${close}>Cancel</button>
      <button class=${danger ? 'danger' : 'main'} autofocus=${!danger} aria-disabled=${busy || !ready}>${busy ? 'Working…' : act}</button>
    </div>
  </form>`;
}

// confirm asks before something that cannot be taken back, or that others notice.
export const confirm = ({title, text, act, danger, run}) => show(({close}) => html`<${Form} ...${{title, act, danger, run, close}}><p id="dialog-text">${text}</p><//>`);
