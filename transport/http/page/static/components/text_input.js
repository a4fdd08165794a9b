// This component is an input for names and settings, which the browser must not correct.

import {html} from '../vendor/preact.js';

// TextInput passes the new text to onChange on every keystroke.
export const TextInput = ({value = '', onChange, ...attributes}) => html`
  <input
    value=${value}
    onInput=${event => onChange(event.target.value)}
    autocomplete="off"
    autocapitalize="none"
    spellcheck=${false}
    ...${attributes}
  />
`;
