// What became of what somebody did: said on the screen and to screen readers.

import {html, useEffect, useRef} from '../vendor/preact.js';
import {store, useStore} from '../store.js';
import {asked, isIdle} from './dialog.js';

const said = store([]); // the last one first

const shownMax = 2; // those before are among the moves below the dead letters
let last = 0;

// add takes the place of what was said before, but not of a way back.
const add = notice => { said.value = [{...notice, id: ++last}, ...said.value.filter(n => n.act)].slice(0, shownMax); };

// say shows a text; act is {name, run, of} for a button beside it, undo for one: of is the move that it takes back.
export const say = (text, act) => add({text, act});

// complain shows why something was not done.
export const complain = failure => add({text: failure.message, bad: true});

// withdraw removes the offer to take a move back.
export const withdraw = move => { said.value = said.value.filter(n => n.act?.of !== move); };

const shownFor = 12_000; // ms; what went wrong stays
const undoFor = 10 * 60_000; // as long as the cluster keeps what was deleted

export const Notices = () => html`<div class="notice-place" role="status" aria-live="polite">${useStore(said).map(n => html`<${Notice} key=${n.id} notice=${n} />`)}</div>`;

function Notice({notice: {id, text, act, bad}}) {
  const button = useRef(), offered = useRef(false);
  const isAsked = useStore(asked) !== null;
  const dismiss = () => { said.value = said.value.filter(n => n.id !== id); };
  const leave = () => {
    dismiss();
    document.querySelector('main').focus({preventScroll: true});
  };
  useEffect(() => {
    if (bad) return;
    const timer = setTimeout(dismiss, act ? undoFor : shownFor);
    return () => clearTimeout(timer);
  }, []);
  useEffect(() => { // what was clicked may have gone with its message: the way back is the next thing to press, unless somebody is busy elsewhere
    if (isAsked || offered.current) return;
    offered.current = true;
    if (isIdle()) button.current?.focus();
  }, [isAsked]);
  return html`<div class="notice ${bad ? 'bad' : ''}">
    <span id="notice-${id}">${text}</span>
    ${act && html`<button ref=${button} data-undo aria-describedby="notice-${id}" onClick=${() => { leave(); act.run(); }}>${act.name}</button>`}
    <button class="quiet" aria-label="Dismiss" onClick=${leave}>✕</button>
  </div>`;
}
