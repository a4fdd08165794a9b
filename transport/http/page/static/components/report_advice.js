// This component is shown beside failures that have no error text.

import {html} from '../vendor/preact.js';
import {ManualLink} from './manual_link.js';

export const ReportAdvice = () => html`
  <p class="more report-advice">
    To see why a job fails, let the worker publish its error to the exchange <code>triagemq.report</code> before it rejects the job, on the same channel and with the delivery tag as the routing key. Any AMQP client can do this. The manual has <${ManualLink} page="docs/jobs/worker.md#report-an-error-or-a-result">examples<//>, also for SQS.
  </p>
`;
