// These components link to the manual. They open it in another tab, so that a form keeps its input.

import {html} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {helpPageOf, isManualPage, splitReferences} from '../manual.js';
import {useStore} from '../store.js';
import {Icon} from './icon.js';

// ManualLink shows nothing if page is not a page of the manual. Older nodes send none.
export const ManualLink = ({page, label, children}) =>
  isManualPage(page) && html`<a class="manual-link" href=${page} target="_blank" aria-label=${label}>${children}</a>`;

// LinkedText shows a text from the node, in which references to the manual are links. If url is
// set, the rest of the text links to it.
export const LinkedText = ({text, url}) =>
  splitReferences(text).map((part, i) => {
    if (i % 2 === 1) return html`<${ManualLink} page=${part}>${part}<//>`;
    return url && /\w/.test(part) ? html`<a href=${url}>${part}</a>` : part;
  });

// HelpLink leads to the page that explains the current view.
export function HelpLink() {
  const {segments} = useStore(currentRoute);
  return html`
    <a class="help" href=${helpPageOf(segments)} target="_blank" aria-label="Help for this page">
      <${Icon} name="help" /><span class="wide">Help</span>
    </a>
  `;
}
