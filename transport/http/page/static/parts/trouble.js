// What stands where an answer should, when there is none.

import {html} from '../vendor/preact.js';
import {refine} from '../address.js';

export function Trouble({error}) {
  if (!error || error.status === 0) return null; // a node that does not answer is told of at the top
  if (error.message.startsWith('Page out of range')) {
    return html`<p class="failure" role="alert">The list is shorter by now. <button onClick=${() => refine({page: undefined})}>To its first page</button></p>`;
  }
  const text = error.status === 404 ? 'It is not there: deleted, perhaps, or in another virtual host.' : error.message;
  return html`<p class="failure" role="alert">${text}</p>`;
}
