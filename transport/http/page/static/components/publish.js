// This dialog publishes a message.

import {html, useState} from '../vendor/preact.js';
import {exchangeSegment, path, request} from '../api.js';
import {Form, openDialog} from './dialog.js';
import {tableOf} from './field_table.js';
import {notify} from './notice.js';
import {FieldEditor} from './field_editor.js';

export const openPublishDialog = (vhost, exchange, key) =>
  openDialog(PublishDialog, {vhost, exchange, routingKey: key});

// A virtual host without job headers would deliver a scheduled message at once.
async function requireJobHeaders(vhost) {
  const settings = await request('GET', path`vhosts/${vhost}`);
  if (settings.job_headers === false)
    throw new Error(
      'The message cannot run later, because the virtual host has the setting job-headers=false.',
    );
}

function PublishDialog({vhost, exchange, routingKey, close}) {
  const [headers, setHeaders] = useState([]);
  const run = async form => {
    const priority = form.get('priority');
    const runAt = form.get('run-at');
    if (runAt) await requireJobHeaders(vhost);
    const response = await request(
      'POST',
      path`exchanges/${vhost}/${exchangeSegment(exchange)}/publish`,
      {
        body: {
          routing_key: form.get('key'),
          payload: form.get('payload'),
          payload_encoding: 'string',
          properties: {
            delivery_mode: 2,
            headers: {
              ...tableOf(headers),
              ...(runAt && {'x-run-at': new Date(runAt).toISOString()}),
            },
            ...(priority && {priority: Number(priority)}),
            ...(form.get('type') && {content_type: form.get('type')}),
          },
        },
      },
    );
    if (!response.routed)
      throw new Error(
        'The message was not routed to any queue. Check the routing key and the bindings.',
      );
    notify(runAt ? 'Scheduled the message.' : 'Published the message.');
  };
  return html`
    <${Form}
      title="Publish to ${exchange || routingKey || 'a queue'}"
      submitLabel="Publish"
      ...${{run, close}}
    >
      <label>
        ${exchange ? 'Routing key' : 'Queue'} <input
          name="key"
          defaultValue=${routingKey}
          autocomplete="off"
          spellcheck=${false}
        />
      </label>
      <label>
        Body <textarea name="payload" rows="6" autofocus spellcheck=${false}></textarea>
      </label>
      <div class="pair">
        <label>
          Content type <input name="type" placeholder="application/json" spellcheck=${false} />
        </label>
        <label>
          Priority <input name="priority" type="number" min="0" max="255" placeholder="0" />
        </label>
      </div>
      <label>
        Run at (your local time; leave it empty to run now) <input
          name="run-at"
          type="datetime-local"
        />
      </label>
      <${FieldEditor} title="Headers" rows=${headers} onChange=${setHeaders} />
    <//>
  `;
}
