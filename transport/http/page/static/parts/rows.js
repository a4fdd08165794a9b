// A small table to edit headers, or settings, by name and value.

import {html} from '../vendor/preact.js';
import {guess, kinds} from './headers.js';

const blank = {name: '', text: '', kind: ''};

// Rows shows rows as headers.js has them, and an empty one for the next; change gets all of them. Names that are known are offered.
export function Rows({rows, change, title, example = ['customer', '17'], known = []}) {
  const shown = [...rows, blank];
  const set = (i, part) => change(shown.map((row, j) => i === j ? {...row, ...part} : row).slice(0, i === rows.length ? undefined : -1));
  const field = (row, i, part, label, hint) => html`<input list=${part === 'name' && known.length ? 'known' : undefined} aria-label=${label} placeholder=${i === rows.length ? hint : ''} value=${row[part]} onInput=${event => set(i, {[part]: event.target.value})} autocomplete="off" autocapitalize="none" spellcheck=${false} />`;
  return html`<fieldset class="rows"><legend>${title}</legend>
    ${known.length > 0 && html`<datalist id="known">${known.map(name => html`<option value=${name} />`)}</datalist>`}
    ${shown.map((row, i) => html`<div key=${i} role="group" aria-label=${row.name || 'New'}>
      ${field(row, i, 'name', 'Name', example[0])} ${field(row, i, 'text', 'Value', example[1])}
      <select aria-label="Kind" onChange=${event => set(i, {kind: event.target.value})}>${kinds.map(kind => html`<option value=${kind} selected=${(row.kind || guess(row.text)) === kind}>${kind}</option>`)}</select>
      ${i < rows.length && html`<button type="button" class="quiet" aria-label="Remove ${row.name}" onClick=${() => change(rows.filter((_, j) => j !== i))}>✕</button>`}
    </div>`)}
  </fieldset>`;
}

