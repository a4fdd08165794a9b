// This dialog creates an exchange.

import {html, useState} from '../vendor/preact.js';
import {navigate} from '../router.js';
import {path, request} from '../api.js';
import {Form, openDialog} from './dialog.js';
import {typeDescriptions} from './exchange_types.js';
import {tableOf} from './field_table.js';
import {notify} from './notice.js';
import {FieldEditor} from './field_editor.js';
import {VHostSelect} from './vhost_select.js';

export const openNewExchangeDialog = () => openDialog(NewExchange);

const types = {
  direct: 'direct (exact routing key)',
  topic: 'topic (routing key patterns)',
  fanout: 'fanout (all bindings)',
  headers: 'headers (header values)',
  'x-consistent-hash': 'x-consistent-hash (one destination, by weight)',
  'x-modulus-hash': 'x-modulus-hash (one destination, equal shares)',
};

function NewExchange({close}) {
  const [settings, setSettings] = useState([]);
  const [type, setType] = useState('direct');
  const run = async form => {
    const vhost = form.get('vhost') ?? '/';
    const name = form.get('name');
    await request('PUT', path`exchanges/${vhost}/${name}`, {
      body: {type: form.get('type'), durable: true, arguments: tableOf(settings)},
    });
    notify(`Created exchange ${name}. Bind a queue to it to receive its messages.`);
    navigate(['exchanges', vhost, name]);
  };
  return html`
    <${Form} title="New exchange" submitLabel="Create exchange" ...${{run, close}}>
      <div class="pair">
        <label>
          Name <input
            name="name"
            required
            autofocus
            autocomplete="off"
            autocapitalize="none"
            spellcheck=${false}
          />
        </label>
        <${VHostSelect} />
      </div>
      <label>
        Type <select name="type" aria-describedby="type-hint" onChange=${e => setType(e.target.value)}>
          ${Object.entries(types).map(
            ([type, text]) => html`<option value=${type}>${text}</option>`,
          )}
        </select>
      </label>
      <p id="type-hint" class="note">${typeDescriptions[type]}</p>
      <${FieldEditor}
        title="Arguments"
        rows=${settings}
        onChange=${setSettings}
        example=${type === 'x-consistent-hash'
          ? ['hash-header', 'customer']
          : ['alternate-exchange', 'unrouted']}
      />
    <//>
  `;
}
