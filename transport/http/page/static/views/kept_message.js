// This view shows the message that the record of a finished job has kept.

import {html, useEffect, useMemo} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {path} from '../api.js';
import {finishedURL} from '../jobs.js';
import {useRequest} from '../polling.js';
import {QueueOf} from '../components/job_labels.js';
import {MessageContent, shownBytes} from '../components/message_content.js';
import {MessageTraces} from '../components/worker_text.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {toSentence} from '../format.js';
import {LinkedText} from '../components/manual_link.js';

export function KeptMessage({names: [vhost, record]}) {
  const {data: m, error} = useRequest(path`jobs/${vhost}/finished/${record}`);
  const id = useStore(currentRoute).query.get('id');
  useTitle('Kept message');
  return html`
    <p class="crumb">
      ${id
        ? html`<a href=${routeURL(['find'], {id, vhost})}>← Timeline</a>`
        : html`<a href=${finishedURL({vhost})}>← Finished jobs</a>`}
    </p>
    <h1>Kept message</h1>
    ${error && html`<p class="failure" role="alert"><${LinkedText} text=${toSentence(error.message)} /></p>`}
    ${m &&
    html`
      <p class="lead">
        This job has left <${QueueOf} of=${{vhost, queue: m.queue}} />. Its job record has kept the message.
      </p>
      <${MessageTraces} of=${m} />
      <${Content} message=${m} />
    `}
  `;
}

function bodyOf({payload, payload_encoding: encoding}) {
  const data = encoding === 'string' ? payload : Uint8Array.from(atob(payload), c => c.charCodeAt(0));
  return new Blob([data], {type: 'application/octet-stream'});
}

// The response has the whole body, so the download needs no further request.
function Content({message: m}) {
  const bodyURL = useMemo(() => URL.createObjectURL(bodyOf(m)), [m]);
  useEffect(() => () => URL.revokeObjectURL(bodyURL), [bodyURL]);
  const shown = {...m, payload: m.payload.slice(0, shownBytes)};
  return html`<${MessageContent} message=${shown} bodyURL=${bodyURL} />`;
}
