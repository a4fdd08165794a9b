// This module handles the keyboard shortcuts, which work everywhere except in form fields and
// dialogs.

import {navigate} from './router.js';
import {refreshPaused} from './polling.js';
import {openDialog} from './components/dialog.js';
import {ShortcutHelp} from './views/shortcuts.js';

export const shortcuts = [
  [
    '/',
    'Focus the filter (Esc leaves an empty filter)',
    () => document.querySelector('[data-filter]')?.focus(),
  ],
  ['u', 'Focus the Undo button', () => document.querySelector('[data-undo]')?.focus()],
  [
    'f',
    'Pause or resume automatic refresh',
    () => {
      refreshPaused.value = !refreshPaused.value;
    },
  ],
  ['n', 'Go to Overview', () => navigate([])],
  ['q', 'Go to Queues', () => navigate(['queues'])],
  ['d', 'Go to Dead letters', () => navigate(['dead'])],
  ['s', 'Go to Schedules', () => navigate(['schedules'])],
  ['c', 'Go to Cluster', () => navigate(['cluster'])],
  ['?', 'Show keyboard shortcuts', () => openDialog(ShortcutHelp, {shortcuts})],
];

export function listenForShortcuts() {
  addEventListener('keydown', event => {
    // Ignore a repeating Enter key. The focus advances automatically, so holding the key would open
    // a dialog, confirm it and then undo the action.
    if (event.key === 'Enter' && event.repeat && !event.target.matches('textarea'))
      event.preventDefault();
    if (
      event.key === 'Escape' &&
      !event.isComposing &&
      event.target.matches('[data-filter]') &&
      !event.target.value
    )
      document.querySelector('main').focus({preventScroll: true});
    const isTyping = event.target.closest('input, textarea, select, dialog');
    if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    const found = shortcuts.find(([key]) => key === event.key);
    if (!found) return;
    event.preventDefault();
    found[2]();
  });
}
