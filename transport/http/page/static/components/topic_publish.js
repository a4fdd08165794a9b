// This dialog publishes a message to an SNS topic, as the SNS action Publish does.

import {html, useState} from '../vendor/preact.js';
import {path, request} from '../api.js';
import {formatList, pluralize} from '../format.js';
import {Form, openDialog} from './dialog.js';
import {FieldEditor} from './field_editor.js';
import {guessKind, tableOf} from './field_table.js';
import {notify} from './notice.js';

export const openTopicPublishDialog = topic => openDialog(TopicPublishDialog, {topic});

const namedQueuesMax = 3;

// attributesOf converts the editor's rows to SNS attributes. A list is a String.Array, and other
// JSON is a String. Values are sent as they were typed, so that numbers keep all their digits.
function attributesOf(rows) {
  const entries = Object.entries(tableOf(rows)).map(([name, value]) => {
    const {text, kind} = rows.find(row => row.name === name);
    const isNumber = (kind || guessKind(text)) === 'number';
    const type = isNumber ? 'Number' : Array.isArray(value) ? 'String.Array' : 'String';
    return [name, {type, value: text}];
  });
  return Object.fromEntries(entries);
}

function describeQueues(queues) {
  if (queues.length > namedQueuesMax) return pluralize(queues.length, 'queue');
  return `${queues.length === 1 ? 'queue' : 'queues'} ${formatList(queues)}`;
}

function TopicPublishDialog({topic, close}) {
  const [attributes, setAttributes] = useState([]);
  const isFIFO = topic.attributes?.FifoTopic === 'true';
  const hashesMessage = topic.attributes?.ContentBasedDeduplication === 'true';
  const run = async form => {
    const {queues, duplicate} = await request(
      'POST',
      path`exchanges/${topic.vhost}/${topic.name}/sns-publish`,
      {body: {...Object.fromEntries(form), attributes: attributesOf(attributes)}},
    );
    if (duplicate)
      throw new Error(
        'The topic dropped the message, because its deduplication ID was used in the last 5 minutes.',
      );
    if (queues.length === 0)
      throw new Error('The message reached no queue. Check the subscriptions and their filters.');
    notify(`Published the message to ${describeQueues(queues)}.`);
  };
  const input = (name, label, required) => html`
    <label>
      ${label} ${!required && html`<span class="muted">(optional)</span>`}
      <input ...${{name, required}} autocomplete="off" spellcheck=${false} />
    </label>
  `;
  return html`
    <${Form} title="Publish to ${topic.name}" submitLabel="Publish" ...${{run, close}}>
      <label>
        Message <textarea name="message" rows="6" required autofocus spellcheck=${false}></textarea>
      </label>
      ${input('subject', 'Subject', false)}
      ${input('group_id', 'Message group ID', isFIFO)}
      ${isFIFO && input('deduplication_id', 'Deduplication ID', !hashesMessage)}
      <${FieldEditor}
        title="Message attributes"
        rows=${attributes}
        onChange=${setAttributes}
        example=${['region', 'eu']}
      />
    <//>
  `;
}
