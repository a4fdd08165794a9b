// These components show when a schedule runs, in its own time zone and relative to now.

import {html} from '../vendor/preact.js';
import {formatTimeUntil, formatZonedTime} from '../format.js';

export const ZonedTime = ({time}) => html`<time datetime=${time}>${formatZonedTime(time)}</time>`;

export const NextRuns = ({times}) => html`
  <ol class="runs" aria-label="Next runs">
    ${times.map(
      time => html`
        <li key=${time}>
          <${ZonedTime} time=${time} /> <span class="muted">${formatTimeUntil(time)}</span>
        </li>
      `,
    )}
  </ol>
`;
