// This component edits the keys and delivery limits in the arguments of a queue or the definition
// of a policy. It leaves the validation to the node, whose errors show a valid example.

import {html, useState} from '../vendor/preact.js';
import {TextInput} from './text_input.js';

// Each field is [name, label, placeholder].
const limitFields = prefix => [
  [prefix + 'concurrency', 'Concurrency', 'unlimited'],
  [prefix + 'rate', 'Rate', 'unlimited'],
  [prefix + 'burst', 'Burst', '1'],
];
const keyFields = [...limitFields('key-'), ['key-max-length', 'Max length', 'unlimited']];
const queueFields = limitFields('');
const ruleFields = [['weight', 'Weight'], ...queueFields];

const names = [
  'key-from',
  'key-ordered',
  'key-rules',
  ...[...keyFields, ...queueFields].map(([name]) => name),
];

// splitScheduling divides a policy definition into a draft for SchedulingFields and the other
// settings. A draft has the settings by their policy names, and the rules as a list of rows.
export function splitScheduling(definition) {
  const entries = Object.entries(definition);
  const draft = Object.fromEntries(entries.filter(([name]) => names.includes(name)));
  if (draft['key-rules'])
    draft['key-rules'] = Object.entries(draft['key-rules']).map(([key, rule]) => ({...rule, key}));
  return [draft, Object.fromEntries(entries.filter(([name]) => !names.includes(name)))];
}

// mergeScheduling returns a table with the settings of a draft and the other settings. prefix is
// "x-" for the arguments of a queue.
export function mergeScheduling(draft, others, prefix = '') {
  const {'key-rules': rows = [], ...fields} = draft;
  const settings = Object.entries({...parseFields(fields), ...parseRules(rows)}).map(
    ([name, value]) => [prefix + name, value],
  );
  const [repeated] = settings.find(([name]) => name in others) ?? [];
  if (repeated) throw new Error(`${repeated} is already set under “Keys and limits”.`);
  return {...others, ...Object.fromEntries(settings)};
}

// parseFields drops the empty fields, and converts the whole numbers.
const parseFields = fields =>
  Object.fromEntries(
    Object.entries(fields)
      .map(([name, value]) => [name, typeof value === 'string' ? value.trim() : value])
      .filter(([, value]) => value !== '')
      .map(([name, value]) => [name, /^-?\d{1,15}$/.test(value) ? Number(value) : value]),
  );

function parseRules(rows) {
  const rules = new Map();
  for (const {key = '', ...fields} of rows) {
    const rule = parseFields(fields);
    if (key === '' && Object.keys(rule).length === 0) continue;
    if (rules.has(key)) throw new Error(`There is more than one rule for the key “${key}”.`);
    rules.set(key, rule);
  }
  return rules.size ? {'key-rules': Object.fromEntries(rules)} : {};
}

// SchedulingFields starts expanded if the draft has settings.
export function SchedulingFields({draft, onChange}) {
  const [startsOpen] = useState(Object.keys(draft).length > 0);
  const set = name => value => onChange({...draft, [name]: value});
  const group = (id, legend, fields, hint) => html`
    <fieldset class="limit-fields" aria-describedby=${id}>
      <legend>${legend}</legend>
      ${fields.map(
        ([name, label, placeholder]) => html`
          <label>
            ${label} <${TextInput} ...${{name, placeholder}} value=${draft[name]} onChange=${set(name)} />
          </label>
        `,
      )}
      <p id=${id} class="note">${hint}</p>
    </fieldset>
  `;
  return html`
    <details class="scheduling" open=${startsOpen}>
      <summary>Keys and limits</summary>
      <${KeySource} draft=${draft} set=${set} />
      ${group(
        'key-limits-hint',
        'Limits for each key',
        keyFields,
        'Concurrency limits unacked messages, and max length limits ready ones. Write a rate as 10/s or 100/1m. Burst is the number of deliveries that may happen at once after a quiet period.',
      )}
      ${group(
        'queue-limits-hint',
        'Limits for the whole queue',
        queueFields,
        'These limits apply to all consumers together, and do not need keys.',
      )}
      <${Rules} rows=${draft['key-rules'] ?? []} onChange=${set('key-rules')} />
    </details>
  `;
}

const KeySource = ({draft, set}) => html`
  <label>
    Key from <${TextInput}
      name="key-from"
      list="key-sources"
      placeholder="no keys"
      aria-describedby="key-from-hint"
      value=${draft['key-from']}
      onChange=${set('key-from')}
    />
  </label>
  <datalist id="key-sources"><option value="header:" /><option value="routing-key" /></datalist>
  <p id="key-from-hint" class="note">
    Enter <code>header:NAME</code> or <code>routing-key</code>. Keys share the consumers fairly, so that one busy key does not hold up the others.
  </p>
  <label class="check">
    <input
      type="checkbox"
      name="key-ordered"
      checked=${draft['key-ordered'] === true}
      onChange=${event => set('key-ordered')(event.target.checked || '')}
    />
    Deliver the messages of each key one at a time, in order
  </label>
`;

function Rules({rows, onChange}) {
  const set = (i, name) => value => onChange(rows.with(i, {...rows[i], [name]: value}));
  const remove = i => event => {
    // Move the focus, because the button is about to disappear.
    event.target.closest('fieldset').lastElementChild.focus();
    onChange(rows.toSpliced(i, 1));
  };
  return html`
    <fieldset class="rows key-rules" aria-describedby="key-rules-hint">
      <legend>Rules for named keys</legend>
      <p id="key-rules-hint" class="note">
        A rule replaces the limits for one key. A key with weight 3 gets three times the usual share, and concurrency 0 pauses a key. A rule with an empty key is for the messages that have no key.
      </p>
      ${rows.map(
        (row, i) => html`
          <div key=${i} role="group" aria-label="Rule ${i + 1}">
            ${[['key', 'Key'], ...ruleFields].map(
              ([name, label]) => html`
                <label>
                  ${label} <${TextInput} data-field=${name} value=${row[name]} onChange=${set(i, name)} />
                </label>
              `,
            )}
            <button type="button" class="quiet" aria-label="Remove rule ${i + 1}" onClick=${remove(i)}>
              ✕
            </button>
          </div>
        `,
      )}
      <button
        type="button"
        onClick=${event => {
          const button = event.target;
          onChange([...rows, {}]);
          requestAnimationFrame(() => button.previousElementSibling.querySelector('input')?.focus());
        }}
      >
        Add rule
      </button>
    </fieldset>
  `;
}
