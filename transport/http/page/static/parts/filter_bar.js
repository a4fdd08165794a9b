// Which messages are meant. Everything is in the address, so that it can be sent to others.

import {html, useState} from '../vendor/preact.js';
import {here, refine} from '../address.js';
import {filters, states, valuesOf} from '../filters.js';
import {useStore} from '../store.js';

// FilterBar offers the filter of that name first; dead letters have one state, and so has what waits in an exchange.
export function FilterBar({first = 'body', oneState}) {
  const {query} = useStore(here);
  return html`<div class="filters" role="search" tabindex="-1" aria-label="Messages">
    ${!oneState && html`<${States} now=${query.get('state') ?? ''} />`}
    ${filters.flatMap(f => valuesOf(query, f.name).map(value => html`<${Chip} key=${f.name + value} filter=${f} value=${value} all=${query.getAll(f.name)} />`))}
    <${Add} first=${first} />
  </div>`;
}

const States = ({now}) => html`<div class="choice" role="group" aria-label="State">
  ${states.map(([state, name]) => html`<button aria-pressed=${now === state} onClick=${() => refine({state, after: undefined})}>${name}</button>`)}
</div>`;

function Chip({filter, value, all}) {
  const text = filter.show ? filter.show(value) : value;
  const drop = event => {
    event.target.closest('.filters').focus(); // the button goes
    refine({[filter.name]: all.filter(v => v !== value), after: undefined});
  };
  return html`<span class="chip">${filter.label} <b><bdi>${text}</bdi></b> <button class="quiet" aria-label="Without ${filter.label} ${text}" onClick=${drop}>✕</button></span>`;
}

function Add({first}) {
  const [name, choose] = useState(first);
  const [failure, setFailure] = useState('');
  const filter = filters.find(f => f.name === name);
  const add = event => {
    event.preventDefault();
    const field = event.target.elements.value;
    try {
      const value = String(filter.read ? filter.read(field.value) : field.value).trim();
      if (!value) return;
      refine({[name]: name === 'header' ? [...here.value.query.getAll('header'), value] : value, after: undefined});
      field.value = '';
      setFailure('');
    } catch (error) {
      setFailure(error.message);
    }
  };
  return html`<form class="add" onSubmit=${add}>
    <select aria-label="Filter by" value=${name} onChange=${event => choose(event.target.value)}>${filters.filter(f => f.hint).map(f => html`<option value=${f.name} selected=${f.name === name}>${f.label}</option>`)}</select>
    <input name="value" data-filter aria-label=${filter.label} placeholder=${filter.hint} autocomplete="off" spellcheck=${false} />
    <button>Filter</button>
    ${failure && html`<span class="failure" role="alert">${failure}</span>`}
  </form>`;
}
