// This view lists all findings, page by page.

import {html, useRef} from '../vendor/preact.js';
import {currentRoute, updateQuery} from '../router.js';
import {useFindingRows} from '../findings.js';
import {ErrorMessage} from '../components/error_message.js';
import {FindingList} from '../components/findings.js';
import {Pagination} from '../components/table.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';

// severities maps the values of the API's parameter to the texts of their buttons.
const severities = {'': 'Any severity', critical: 'Critical', warning: 'Warnings', info: 'Notes'};

export function Findings() {
  const {query} = useStore(currentRoute);
  const {severity, kind, code, vhost, name, page = 1} = Object.fromEntries(query);
  const filter = {severity, kind, code, vhost, name};
  // A user who asks for one code wants to see each of its findings.
  const {data, error} = useFindingRows({...filter, page, page_size: 50}, {folds: !code});
  const kinds = useKinds(data);
  useTitle('Findings');
  return html`
    <p class="crumb"><a href="#/">← Overview</a></p>
    <h1>Findings${name && html` about <bdi>${name}</bdi>`}</h1>
    <div class="filter filters">
      <${Choice} label="Severity" parameter="severity" texts=${severities} current=${severity} />
      ${!name && html`<${Choice} label="Object" parameter="kind" texts=${kinds} current=${kind} />`}
      ${code && html`<${CodeChip} code=${code} />`}
    </div>
    <${ErrorMessage} error=${error} />
    <${FindingList} findings=${data?.items} filter=${code ? undefined : filter} />
    ${data?.items.length === 0 && !error && html`<p class="empty">There are no such findings.</p>`}
    <${Pagination} list=${data} noun="findings" />
  `;
}

// useKinds returns a map like severities for the kinds of objects that the node lists. It keeps them
// while the next page loads, so that the button that was pressed keeps the focus.
function useKinds(data) {
  const kinds = useRef([]);
  kinds.current = data?.kinds ?? kinds.current;
  return {'': 'Any object', ...Object.fromEntries(kinds.current.map(k => [k.kind, k.title]))};
}

const CodeChip = ({code}) => html`
  <span class="chip">
    Code <b>${code}</b>
    <button class="quiet" aria-label="Remove filter: Code ${code}" onClick=${() => updateQuery({code: undefined, page: undefined})}>✕</button>
  </span>
`;

const Choice = ({label, parameter, texts, current = ''}) => html`
  <div class="choice" role="group" aria-label=${label}>
    ${Object.entries(texts).map(
      ([value, text]) => html`
        <button aria-pressed=${value === current} onClick=${() => updateQuery({[parameter]: value, page: undefined})}>
          ${text}
        </button>
      `,
    )}
  </div>
`;
