// This component says what a search for jobs has not covered.

import {html} from '../vendor/preact.js';
import {LinkedText} from './manual_link.js';

const shownMax = 5;

// These gaps follow from permissions and settings, and not from a fault or a limit.
const isExpected = gap => gap.code === 'not_kept' || gap.code === 'unreadable';

const GapList = ({gaps}) => html`
  <ul>
    ${gaps.map(
      gap => html`<li>${gap.vhost !== '/' && html`In virtual host <bdi>${gap.vhost}</bdi>: `}<${LinkedText} text=${gap.text} /></li>`,
    )}
  </ul>
`;

export function JobGaps({gaps, title}) {
  if (gaps.length === 0) return null;
  const sorted = gaps.toSorted((a, b) => isExpected(a) - isExpected(b));
  const rest = sorted.slice(shownMax);
  return html`
    <div class="callout gaps ${gaps.every(isExpected) ? '' : 'warning'}">
      <b>${title}</b>
      <${GapList} gaps=${sorted.slice(0, shownMax)} />
      ${rest.length > 0 &&
      html`<details><summary>${rest.length} more</summary><${GapList} gaps=${rest} /></details>`}
    </div>
  `;
}
