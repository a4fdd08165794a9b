// Tables: what a view has to say of each column is in one list.

import {html} from '../vendor/preact.js';
import {here, refine, to} from '../address.js';
import {count} from '../words.js';

// Table shows rows. A column is {name, cell: row => …, kind, sort}: kind is "number", "wide" (left out on narrow screens) or both; sort is the field by which the server sorts.
export function Table({caption, columns, rows, id, empty, sorted}) {
  if (rows && rows.length === 0) return html`<p class="empty">${empty}</p>`;
  return html`<div class="scroll"><table aria-busy=${!rows}>
    <caption class="heard">${caption}</caption>
    <thead><tr>${columns.map(c => html`<${Head} column=${c} sorted=${sorted} />`)}</tr></thead>
    <tbody>${rows ? rows.map(row => html`<tr key=${id(row)}>${columns.map(c => html`<td class=${c.kind}>${c.cell(row)}</td>`)}</tr>`) : waiting(columns)}</tbody>
  </table></div>`;
}

function Head({column, sorted}) {
  if (!column.sort) return html`<th scope="col" class=${column.kind}>${column.name}</th>`;
  const by = sorted?.by === column.sort, down = by && sorted.down;
  const next = {sort: column.sort, up: (by ? down : column.sort === 'name') ? 'true' : undefined, page: undefined}; // names from A, numbers from the largest
  const click = event => {
    event.preventDefault();
    refine(next);
  };
  return html`<th scope="col" class=${column.kind} aria-sort=${by ? (down ? 'descending' : 'ascending') : undefined}>
    <a href=${to(here.value.steps, {...Object.fromEntries(here.value.query), ...next})} onClick=${click}>${column.name}${by ? (down ? ' ↓' : ' ↑') : ''}</a>
  </th>`;
}

// waiting is what stands there before the first answer, in the height of rows, so that nothing jumps.
const waiting = columns => [1, 2, 3].map(i => html`<tr key=${i} class="waiting"><td colspan=${columns.length}> </td></tr>`);

// Pages leads through a list that the server hands out in pages.
export function Pages({list, what}) {
  if (!list || list.page_count < 2) return null;
  const {page, page_size: size, filtered_count: all, page_count: last} = list;
  const turn = to => () => { if (to >= 1 && to <= last) refine({page: to === 1 ? undefined : to}); };
  return html`<nav class="pages" aria-label="Pages">
    <span>${count((page - 1) * size + 1)} to ${count(Math.min(page * size, all))} of ${count(all)} ${what}</span>
    <button aria-disabled=${page === 1} onClick=${turn(page - 1)}>Previous</button>
    <button aria-disabled=${page === last} onClick=${turn(page + 1)}>Next</button>
  </nav>`;
}
