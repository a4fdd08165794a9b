// This module shows modal dialogs.

import {html, useEffect, useLayoutEffect, useRef, useState} from '../vendor/preact.js';
import {store, useStore} from '../store.js';
import {LinkedText} from './manual_link.js';

// activeDialog is the open dialog, or null.
export const activeDialog = store(null);

// opener is the element that had the focus before the dialog opened.
let opener = null;

// isFocusIdle reports whether no particular element has the focus, or the focus is still where the
// last dialog left it.
export const isFocusIdle = () =>
  [document.body, document.querySelector('main'), opener].includes(document.activeElement);

// openDialog shows a component in a dialog. The component receives the given properties and close.
export const openDialog = (Content, properties = {}) => {
  opener = document.activeElement;
  activeDialog.value = {Content, properties};
};

export function Dialogs() {
  const dialog = useStore(activeDialog);
  const element = useRef();
  useEffect(() => {
    if (dialog && !element.current.open) element.current.showModal();
    if (!dialog && opener && document.activeElement === document.body)
      (opener.isConnected && opener !== document.body
        ? opener
        : document.querySelector('main')
      ).focus({preventScroll: true});
  }, [dialog]);
  if (!dialog) return null;
  const close = () => {
    activeDialog.value = null;
  };
  const closeOnBackdrop = event => {
    // The dialog is also the target of a click on its own padding or scroll bar.
    const {left, right, top, bottom} = element.current.getBoundingClientRect();
    const {clientX: x, clientY: y} = event;
    if (event.target === element.current && (x < left || x > right || y < top || y > bottom))
      close();
  };
  return html`
    <dialog
      ref=${element}
      onClose=${close}
      onMouseDown=${closeOnBackdrop}
      aria-labelledby="dialog-title"
      aria-describedby="dialog-text"
    >
      <${dialog.Content} ...${dialog.properties} close=${close} />
    </dialog>
  `;
}

// loadingFields is the number of fields in the dialog that do not have their value yet.
const loadingFields = store(0);

// useLoadingField keeps the dialog's form from being submitted while isLoading is true.
export function useLoadingField(isLoading) {
  useLayoutEffect(() => {
    if (!isLoading) return;
    loadingFields.value++;
    return () => loadingFields.value--;
  }, [isLoading]);
}

// Form is the content of a dialog, with a title, fields and a submit button. If run throws, the
// dialog stays open and shows the error. With staysOpen, it also stays open after a success, so
// that the caller can replace the form with a result. With focusesCancel, the focus starts on
// Cancel instead of the first field, where Enter would submit the form.
export function Form({
  title,
  submitLabel,
  closeLabel = 'Cancel',
  danger,
  run,
  close,
  ready = true,
  staysOpen,
  focusesCancel,
  children,
}) {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState(null);
  const canSubmit = useStore(loadingFields) === 0 && ready && !busy;
  const buttons = useRef();
  // Enter can submit a long form while its end, where the error appears, is out of sight.
  useEffect(() => {
    if (failure) buttons.current.scrollIntoView({block: 'nearest'});
  }, [failure]);
  const submit = async event => {
    event.preventDefault();
    if (!canSubmit) return;
    setBusy(true);
    setFailure(null);
    try {
      await run(new FormData(event.target));
      if (!staysOpen) close();
    } catch (error) {
      setFailure(error);
      setBusy(false);
    }
  };
  return html`
    <form onSubmit=${submit}>
      <h2 id="dialog-title">${title}</h2>
      ${children}
      ${failure && html`<p class="failure" role="alert"><${LinkedText} text=${failure.message} /></p>`}
      <div class="buttons" ref=${buttons}>
        <button type="button" class="quiet" autofocus=${focusesCancel} onClick=${close}>${closeLabel}</button>
        <button
          class=${danger ? 'danger' : 'primary'}
          autofocus=${!danger}
          aria-disabled=${!canSubmit}
        >
          ${busy ? 'Working…' : submitLabel}
        </button>
      </div>
    </form>
  `;
}

// confirm asks the user before an action that is irreversible or affects others.
export const confirm = ({title, text, submitLabel, closeLabel, danger, run}) =>
  openDialog(
    ({close}) => html`
      <${Form} ...${{title, submitLabel, closeLabel, danger, run, close}}><p id="dialog-text">${text}</p><//>
    `,
  );
