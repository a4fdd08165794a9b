// These components show what a worker has reported about a job, and the job's trace.

import {html} from '../vendor/preact.js';
import {formatBytes, pluralize} from '../format.js';
import {routeURL} from '../router.js';

const countLines = text => text.split('\n').length;
const isLong = text => text.length > 1500 || countLines(text) > 12;

// WorkerText has a frame, so that the lines of a text cannot pass for steps of the timeline.
export const WorkerText = ({label, text, stackTrace, isCut, isError}) => html`
  <div class="worker-text ${isError ? 'dead' : ''}">
    <b>${label}</b>
    ${text && (isLong(text) ? html`<${Folded} name="Text" text=${text} />` : html`<pre dir="auto">${text}</pre>`)}
    ${stackTrace && html`<${Folded} name="Stack trace" text=${stackTrace} />`}
    ${isCut && html`<p class="note">The rest of the text is missing, because it was too long.</p>`}
  </div>
`;

// Folded starts collapsed if its text is long.
function Folded({name, text}) {
  const lines = countLines(text);
  const size = lines > 1 ? pluralize(lines, 'line') : formatBytes(new Blob([text]).size);
  return html`
    <details open=${!isLong(text)}>
      <summary>${name} (${size})</summary>
      <pre dir="ltr" tabindex="0" role="group" aria-label=${name}>${text}</pre>
    </details>
  `;
}

// TraceLinks takes an object with trace_id, and with trace_url if the operator has configured that.
export const TraceLinks = ({of: {trace_id: id, trace_url: url}}) => html`
  <a href=${routeURL(['find'], {id})} title="Find all jobs of this trace"><code>${id}</code></a>
  ${/^https?:\/\//i.test(url) &&
  html` · <a class="trace-link" href=${url} target="_blank" rel="noopener noreferrer">Open trace</a>`}
`;

// MessageTraces shows the fields that the route for a single message has about its job.
export const MessageTraces = ({of: m, error}) => html`
  ${m.trace_id && html`<p class="lead">Trace ID: <${TraceLinks} of=${m} /></p>`}
  ${(m.error || m.stack_trace) &&
  html`<${WorkerText} label="Last error" text=${m.error ?? error} stackTrace=${m.stack_trace} isCut=${m.stack_trace_cut} isError />`}
  ${m.result && html`<${WorkerText} label="Result" text=${m.result} isCut=${m.result_cut} />`}
`;
