// This dialog checks a definitions file, shows what an import would do, and asks for confirmation.

import {html, useEffect, useState} from '../vendor/preact.js';
import {request} from '../api.js';
import {formatBytes, pluralize} from '../format.js';
import {Form} from './dialog.js';
import {LinkedText} from './manual_link.js';

// groups has the actions of a check in the order of display.
const groups = [
  {action: 'refuse', label: 'would be refused', open: true},
  {action: 'change', label: 'would be changed', open: true},
  {action: 'create', label: 'would be created'},
  {action: 'unchanged', label: 'would stay unchanged'},
];

export function ImportDialog({file, run, close}) {
  const [{plan, failure}, setCheck] = useState({});
  const [overridden, setOverridden] = useState(false);
  useEffect(() => {
    const abort = new AbortController();
    request('POST', 'definitions-check', {body: file, signal: abort.signal}).then(
      plan => setCheck({plan}),
      failure => setCheck({failure}),
    );
    return () => abort.abort();
  }, [file]);
  // Status 400 means that the import would reject the whole file too.
  const override = plan?.counts.refuse
    ? 'Import the valid definitions anyway'
    : failure && failure.status !== 400 && 'Import without the check';
  const ready = override ? overridden : Boolean(plan);
  return html`
    <${Form} title="Import ${file.name}?" submitLabel="Import definitions" danger=${plan?.risks_loss} ...${{run, close, ready}}>
      <p id="dialog-text">
        ${plan || failure
          ? `The file has ${formatBytes(file.size)}. Nothing has been imported yet, and an import cannot be undone.`
          : 'Checking the file…'}
      </p>
      ${failure &&
      html`<p class="failure" role="alert">
        <${LinkedText} text=${failure.message.replace(/^not_json\b/, 'The file is not valid JSON')} />
      </p>`}
      ${plan && html`<${Plan} ...${plan} />`}
      ${override &&
      html`
        <label class="check">
          <input type="checkbox" onChange=${event => setOverridden(event.target.checked)} />
          ${override}
        </label>
      `}
    <//>
  `;
}

function Plan({counts, entries, warnings}) {
  const present = groups.filter(({action}) => counts[action] > 0);
  return html`
    <div class="import-plan">
      ${present.length === 0 && html`<p>The file contains no definitions.</p>`}
      ${present.map(({action, label, open}) => {
        const listed = entries.filter(entry => entry.action === action);
        return html`
          <details class=${action} open=${open}>
            <summary>${pluralize(counts[action], 'definition')} ${label}</summary>
            <ul tabindex="0">
              ${listed.map(
                ({definition, detail}) => html`
                  <li>${definition}${detail && html`<span class="muted">: ${detail}</span>`}</li>
                `,
              )}
              ${counts[action] > listed.length &&
              html`<li>and ${counts[action] - listed.length} more</li>`}
            </ul>
          </details>
        `;
      })}
      ${warnings.map(text => html`<p class="callout warning sentence"><${LinkedText} text=${text} /></p>`)}
    </div>
  `;
}
