// This component shows the node's warnings about a cron expression.

import {html} from '../vendor/preact.js';
import {LinkedText} from './manual_link.js';

// CronWarnings lists the clear spellings of each meaning. With onChoose, each one has a button.
// Older nodes send no warnings.
export const CronWarnings = ({warnings = [], onChoose}) =>
  warnings.map(
    ({text, spellings}) => html`
      <div class="callout warning cron-warning">
        <p><${LinkedText} text=${text} /></p>
        <ul>
          ${spellings.map(spelling => html`<${Spelling} ...${spelling} onChoose=${onChoose} />`)}
        </ul>
      </div>
    `,
  );

const Spelling = ({cron, meaning, onChoose}) => html`
  <li>
    <span>To run ${meaning}, write <code>${cron}</code></span>
    ${onChoose &&
    html`<button type="button" aria-label="Use ${cron}" onClick=${() => onChoose(cron)}>Use</button>`}
  </li>
`;
