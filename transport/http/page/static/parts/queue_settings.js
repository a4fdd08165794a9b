// What a queue was declared with, and which policy changes it.

import {html} from '../vendor/preact.js';
import {bytes} from '../words.js';
import {Values} from './values.js';

// whereDead tells what becomes of a message that is rejected, expires or fails too often.
function whereDead({arguments: own, effective_policy_definition: policy}) {
  const exchange = own['x-dead-letter-exchange'] ?? policy?.['dead-letter-exchange'], key = own['x-dead-letter-routing-key'] ?? policy?.['dead-letter-routing-key'];
  if (exchange) return `goes to the exchange ${exchange}`;
  if (exchange === '') return `goes to the queue ${key ?? 'that its routing key names'}`;
  return 'is dropped if it expired, or was rejected without a reason; the rest is kept in triagemq.dead';
}

export function Settings({details: q}) {
  if (!q) return null;
  const kind = [q.type, q.durable ? 'durable' : 'transient', q.exclusive && 'exclusive', q.auto_delete && 'deleted with its last consumer'].filter(Boolean).join(', ');
  return html`<dl class="settings">
    <div><dt>Kind</dt><dd>${kind}</dd></div>
    <div><dt>Bodies</dt><dd>${bytes(q.message_bytes)}</dd></div>
    <div><dt>Arguments</dt><dd><${Values} of=${q.arguments} empty="none" /></dd></div>
    <div><dt>Policy</dt><dd>${[q.policy, q.operator_policy].filter(Boolean).join(' and ') || 'none'}</dd></div>
    <div><dt>What fails for good</dt><dd>${whereDead(q)}</dd></div>
    <div><dt>What policies set</dt><dd><${Values} of=${q.effective_policy_definition} empty="nothing" /></dd></div>
  </dl>`;
}
