// This component shows the error of a failed request.

import {html} from '../vendor/preact.js';
import {updateQuery} from '../router.js';
import {LinkedText} from './manual_link.js';

export function ErrorMessage({error}) {
  // The outage banner already reports a node that does not respond.
  if (!error || error.status === 0) return null;
  if (error.message.startsWith('Page out of range')) {
    return html`
      <p class="failure" role="alert">
        The list no longer has this many pages. <button
          onClick=${() => updateQuery({page: undefined})}
        >
          Go to the first page
        </button>
      </p>
    `;
  }
  const text =
    error.status === 404
      ? 'Not found. It may have been deleted, or it may be in another virtual host.'
      : error.message;
  return html`<p class="failure" role="alert"><${LinkedText} text=${text} /></p>`;
}
