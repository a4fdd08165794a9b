// Keys that work everywhere but where somebody types.

import {go} from './address.js';
import {frozen} from './live.js';
import {show} from './parts/dialog.js';
import {Keys} from './views/keys.js';

export const keys = [
  ['/', 'go to the filter; Esc leaves it when it is empty', () => document.querySelector('[data-filter]')?.focus()],
  ['u', 'go to Undo', () => document.querySelector('[data-undo]')?.focus()],
  ['f', 'freeze what is shown, and go on', () => { frozen.value = !frozen.value; }],
  ['n', 'what is late, what failed', () => go([])],
  ['q', 'queues', () => go(['queues'])],
  ['d', 'dead letters', () => go(['dead'])],
  ['c', 'the cluster', () => go(['cluster'])],
  ['?', 'these keys', () => show(Keys, {keys})],
];

export function listenToKeys() {
  addEventListener('keydown', event => {
    if (event.key === 'Enter' && event.repeat && !event.target.matches('textarea')) event.preventDefault(); // the focus moves on by itself: a key that is held would ask, confirm and take back
    if (event.key === 'Escape' && !event.isComposing && event.target.matches('[data-filter]') && !event.target.value) document.querySelector('main').focus({preventScroll: true});
    const types = event.target.closest('input, textarea, select, dialog');
    if (types || event.ctrlKey || event.metaKey || event.altKey) return;
    const found = keys.find(([key]) => key === event.key);
    if (!found) return;
    event.preventDefault();
    found[2]();
  });
}
