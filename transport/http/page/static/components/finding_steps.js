// This component lists what to do about a finding.

import {html, useRef} from '../vendor/preact.js';
import {LinkedText} from './manual_link.js';
import {notify, notifyError} from './notice.js';

export const NextSteps = ({actions, hidden}) =>
  html`<ul class="next-steps" hidden=${hidden}>${actions.map(a => html`<${Step} ...${a} />`)}</ul>`;

function Step({text, command}) {
  const code = useRef();
  const copy = async () => {
    // Browsers offer the clipboard only over HTTPS and on localhost.
    if (navigator.clipboard) return navigator.clipboard.writeText(command);
    getSelection().selectAllChildren(code.current);
    if (!document.execCommand('copy')) throw new Error('The browser did not allow copying.');
  };
  const onClick = () => copy().then(() => notify('Copied the command.'), notifyError);
  return html`
    <li>
      <p class="sentence"><${LinkedText} text=${text} />${command ? ':' : '.'}</p>
      ${command &&
      html`
        <div class="command">
          <code ref=${code}>${command}</code>
          <button class="quiet" aria-label="Copy ${command}" onClick=${onClick}>Copy</button>
        </div>
      `}
    </li>
  `;
}
