// This component edits the message filter. The filter is stored in the URL, so it can be shared.

import {html, useState} from '../vendor/preact.js';
import {currentRoute, updateQuery} from '../router.js';
import {filters, states, valuesOf} from '../filters.js';
import {useStore} from '../store.js';

// FilterBar preselects the filter named by first. hideStates is for lists whose messages all have
// the same state, such as dead letters and the messages of a delayed exchange. hasKeys offers the
// filter by key.
export function FilterBar({first = 'body', hideStates, hasKeys}) {
  const {query} = useStore(currentRoute);
  return html`
    <div class="filters" role="search" tabindex="-1" aria-label="Message filters">
      ${!hideStates && html`<${StateFilter} current=${query.get('state') ?? ''} />`}
      ${filters.flatMap(f =>
        valuesOf(query, f.name).map(
          value => html`
            <${Chip} key=${f.name + value} filter=${f} value=${value} all=${query.getAll(f.name)} />
          `,
        ),
      )}
      <${AddFilter} first=${first} hasKeys=${hasKeys} />
    </div>
  `;
}

// Postponed messages are rare, so their button appears only after a link has selected them.
const choicesFor = current => (current === 'postponed' ? [...states, [current, 'Postponed']] : states);

const StateFilter = ({current}) => html`
  <div class="choice" role="group" aria-label="State">
    ${choicesFor(current).map(
      ([state, name]) => html`
        <button
          aria-pressed=${current === state}
          onClick=${() => updateQuery({state, after: undefined})}
        >
          ${name}
        </button>
      `,
    )}
  </div>
`;

function Chip({filter, value, all}) {
  const text = filter.format ? filter.format(value) : value;
  const remove = event => {
    // Move the focus, because the button is about to disappear.
    event.target.closest('.filters').focus();
    updateQuery({[filter.name]: all.filter(v => v !== value), after: undefined});
  };
  return html`
    <span class="chip">
      ${filter.label} <b><bdi>${text}</bdi></b> <button
        class="quiet"
        aria-label="Remove filter: ${filter.label} ${text}"
        onClick=${remove}
      >
        ✕
      </button>
    </span>
  `;
}

function AddFilter({first, hasKeys}) {
  const [name, setName] = useState(first);
  const [failure, setFailure] = useState('');
  const filter = filters.find(f => f.name === name);
  const add = event => {
    event.preventDefault();
    const field = event.target.elements.value;
    try {
      const value = String(filter.parse ? filter.parse(field.value) : field.value).trim();
      if (!value) return;
      updateQuery({
        [name]: name === 'header' ? [...currentRoute.value.query.getAll('header'), value] : value,
        after: undefined,
      });
      field.value = '';
      setFailure('');
    } catch (error) {
      setFailure(error.message);
    }
  };
  return html`
    <form class="add" onSubmit=${add}>
      <select aria-label="Filter by" value=${name} onChange=${event => setName(event.target.value)}>
        ${filters
          .filter(f => f.hint && (hasKeys || f.name !== 'key'))
          .map(f => html`<option value=${f.name} selected=${f.name === name}>${f.label}</option>`)}
      </select>
      <input
        name="value"
        data-filter
        aria-label=${filter.label}
        placeholder=${filter.hint}
        autocomplete="off"
        spellcheck=${false}
      />
      <button>Filter</button>
      ${failure && html`<span class="failure" role="alert">${failure}</span>`}
    </form>
  `;
}
