// This component shows how close the cluster's log is to its limit.

import {html} from '../vendor/preact.js';
import {usePolling} from '../polling.js';
import {useStore} from '../store.js';
import {HistorySection, selectedRange} from './charts.js';
import {ManualLink} from './manual_link.js';
import {bytesAxis, millisAxis, shareAxis} from './plot.js';
import {formatBytes, formatPercent} from '../format.js';

const charts = [
  {title: 'Busy time', axis: shareAxis, format: share => formatPercent(share), lines: [['log_busy', 'Busy']]},
  {
    title: 'Time per entry',
    axis: millisAxis,
    format: millisAxis.label,
    lines: [
      ['log_commit_ms', 'Commit'],
      ['log_apply_ms', 'Apply'],
    ],
  },
  {title: 'Size per entry', axis: bytesAxis, format: n => formatBytes(n), lines: [['log_entry_bytes', 'Size']]},
];

// LogCharts needs the monitoring tag. It shows nothing if the node's version has no such history.
export function LogCharts() {
  const {data, error} = usePolling('history', {range: useStore(selectedRange)});
  if (data && !data.log_busy) return null;
  return html`
    <${HistorySection} title="Load on the log" charts=${charts} data=${data} error=${error} values="the averages">
      <p class="history-lead muted">
        Every publish and ack passes through one replicated log. When it is busy nearly all the time, more load only
        adds latency.${' '}
        <${ManualLink} page="docs/operations/sizing.md#how-many-messages-a-cluster-can-process" label="Learn more about the log's limit">Learn more<//>
      </p>
    <//>
  `;
}
