// These components show publishes that reached no queue, beside the result of a job search.

import {html} from '../vendor/preact.js';
import {LinkedText, ManualLink} from './manual_link.js';

const shownMax = 10;

// MatchingLosses shows the losses that included a message with the searched ID.
export function MatchingLosses({losses}) {
  const matching = losses.filter(loss => loss.matches);
  return (
    matching.length > 0 &&
    html`
      <div class="callout warning lost">
        <b>A publish with this ID reached no queue, although another attempt may have succeeded.</b>
        <${LossList} losses=${matching} />
      </div>
    `
  );
}

export function OtherLosses({losses}) {
  const others = losses.filter(loss => !loss.matches);
  return (
    others.length > 0 &&
    html`
      <h2>These recent publishes reached no queue</h2>
      <p>Your job may have been among them.</p>
      <${LossList} losses=${others} />
    `
  );
}

const LossList = ({losses}) => html`
  <ul class="losses">
    ${losses.slice(0, shownMax).map(
      loss => html`
        <li>
          <${LinkedText} text=${loss.text} />
          ${loss.vhost !== '/' && html` <span class="muted">(virtual host <bdi>${loss.vhost}</bdi>)</span>`}
          ${' '}<${ManualLink} page=${loss.docs}>Learn more<//>
        </li>
      `,
    )}
    ${losses.length > shownMax && html`<li><a href="#/findings">View the others among the findings</a></li>`}
  </ul>
`;
