// These components show the history of a queue, a virtual host or the cluster as charts.

import {html, useMemo, useState} from '../vendor/preact.js';
import {path} from '../api.js';
import {usePolling} from '../polling.js';
import {store, useStore} from '../store.js';
import {ErrorMessage} from './error_message.js';
import {Plot, countAxis, durationAxis, rateAxis} from './plot.js';
import {formatCount, formatDuration, formatRate, formatTime} from '../format.js';

const ranges = [
  [300, '5 min'],
  [900, '15 min'],
  [3600, '1 h'],
  [10800, '3 h'],
  [86400, '24 h'],
];

// selectedRange is shared, so that it stays the same from one queue to the next.
export const selectedRange = store(ranges[0][0]);

// Each line is [field of the response, label], and optionally a heading for the table of values.
// charts.css gives each field its color.
const charts = [
  {
    title: 'Message rates',
    axis: rateAxis,
    format: perSecond => `${formatRate(perSecond)}/s`,
    lines: [
      ['publish_rate', 'Published'],
      ['ack_rate', 'Acked'],
      ['failure_rate', 'Failed'],
    ],
  },
  {
    title: 'Jobs by state',
    axis: countAxis,
    format: formatCount,
    lines: [
      ['ready', 'Ready'],
      ['unacked', 'Unacked'],
      ['retrying', 'Retrying'],
      ['scheduled', 'Scheduled'],
      ['dead', 'Dead'],
    ],
  },
  {
    title: 'Oldest ready job',
    axis: durationAxis,
    format: formatDuration,
    lines: [['oldest_age', 'Age']],
  },
];

// The response has the field "stored" for a delay queue or a dead-letter queue, whose messages are
// jobs of other queues.
const chartsWithStored = charts.map(chart =>
  chart.axis === countAxis ? {...chart, lines: [...chart.lines, ['stored', 'Stored here']]} : chart,
);
const chartsOf = history => (history?.stored ? chartsWithStored : charts);

// HistoryCharts shows the history of a queue, of a virtual host if there is no queue, or of
// everything that the user may see if there is neither.
export function HistoryCharts({vhost, queue}) {
  const range = useStore(selectedRange);
  const url = queue ? path`history/${vhost}/${queue}` : vhost ? path`history/${vhost}` : 'history';
  const {data, error} = usePolling(url, {range});
  const values = 'the average rates and the peak counts and age';
  return html`<${HistorySection} title="History" charts=${chartsOf(data)} ...${{data, error, values}} />`;
}

// HistorySection shows charts of the arrays in data, below the buttons that set selectedRange and
// below its children. values says what a point shows if it covers several samples.
export function HistorySection({title, charts, data, error, values = 'the peak value', children}) {
  const range = useStore(selectedRange);
  const [hovered, setHovered] = useState(null);
  return html`
    <section class="history" aria-label=${title}>
      <div class="history-head">
        <h2>${title}</h2>
        <div class="history-ranges" role="group" aria-label="Time range">
          ${ranges.map(
            ([seconds, label]) => html`
              <button
                type="button"
                aria-pressed=${String(seconds === range)}
                onClick=${() => (selectedRange.value = seconds)}
              >
                ${label}
              </button>
            `,
          )}
        </div>
      </div>
      ${children}
      ${!data && html`<${ErrorMessage} error=${error} />`}
      <div class="history-charts">
        ${charts.map(
          chart => html`
            <${Chart}
              key=${chart.lines.join()}
              chart=${chart}
              history=${data}
              hovered=${hovered}
              onHover=${setHovered}
            />
          `,
        )}
      </div>
      ${charts.length > 0 &&
      html`
        <p class="history-note muted">${data && describeHistory(charts, data, values)}</p>
        <${HistoryTable} charts=${charts} history=${data} />
      `}
    </section>
  `;
}

// knownIndexes returns the positions of the points that one of the charts has values for.
function knownIndexes(charts, history) {
  const columns = charts.map(chart => history[chart.lines[0][0]]);
  return history.times.flatMap((_, i) => (columns.some(values => values[i] !== null) ? [i] : []));
}

function describeHistory(charts, history, values) {
  const known = knownIndexes(charts, history);
  const sentences = [];
  if (history.shortened)
    sentences.push('Some points are missing because the history has reached its memory limit.');
  else if (known.length === 0)
    return 'There are no samples yet. A node takes one every 5 seconds while it is in sync with its cluster.';
  else if (known.length < history.times.length)
    sentences.push('Gaps are times when this node was not running or not in sync with its cluster.');
  if (history.every > 5)
    sentences.push(`Each point covers ${formatDuration(history.every)}, with ${values}.`);
  return sentences.join(' ');
}

// Chart shows one plot. Its legend has the values under the pointer, or else the latest ones, and
// hides or shows a line on a click.
function Chart({chart, history, hovered, onHover}) {
  const [hidden, setHidden] = useState([]);
  const toggle = field =>
    setHidden(hidden.includes(field) ? hidden.filter(f => f !== field) : [...hidden, field]);
  const fields = useMemo(() => chart.lines.map(([field]) => field), [chart]);
  const isHovered = hovered !== null && hovered < history?.times.length;
  const index = isHovered ? hovered : (history?.times.length ?? 0) - 1;
  return html`
    <figure class="card history-chart">
      <figcaption>
        <bdi>${chart.title}</bdi>
        <span class="muted">${isHovered && formatTime(1000 * history.times[index])}</span>
      </figcaption>
      <${Plot}
        history=${history}
        fields=${fields}
        hidden=${hidden}
        axis=${chart.axis}
        label=${summarize(chart, history)}
        onHover=${onHover}
      />
      <div class="history-legend">
        ${chart.lines.map(
          ([field, label]) => html`
            <button
              type="button"
              data-line=${field}
              aria-pressed=${String(!hidden.includes(field))}
              title="Hide or show this line"
              onClick=${() => toggle(field)}
            >
              ${label} <b>${formatValue(chart, history?.[field][index])}</b>
            </button>
          `,
        )}
      </div>
    </figure>
  `;
}

const formatValue = (chart, value) => ((value ?? null) === null ? '–' : chart.format(value));

// summarize returns the text that a screen reader announces in place of a plot.
function summarize(chart, history) {
  const known = history ? knownIndexes([chart], history) : [];
  if (known.length === 0) return `${chart.title}: no samples.`;
  const lines = chart.lines.map(([field, label]) => {
    const values = known.map(i => history[field][i]);
    const [first, peak, latest] = [values[0], Math.max(...values), values.at(-1)].map(chart.format);
    return `${label}: first ${first}, peak ${peak}, latest ${latest}.`;
  });
  return `${chart.title} since ${formatTime(1000 * history.times[known[0]])}. ${lines.join(' ')}`;
}

// HistoryTable has every value of the charts, for users who cannot see them or use no pointer.
function HistoryTable({charts, history}) {
  const [open, setOpen] = useState(false);
  const columns = charts.flatMap(chart => chart.lines.map(line => [chart, ...line]));
  return html`
    <details class="history-table" onToggle=${event => setOpen(event.target.open)}>
      <summary>Show the values as a table</summary>
      ${open &&
      history &&
      html`
        <div tabindex="0" role="group" aria-label="Values of the charts, newest first">
          <table>
            <thead>
              <tr>
                <th scope="col">Time</th>
                ${columns.map(([, , label, heading]) => html`<th scope="col">${heading ?? label}</th>`)}
              </tr>
            </thead>
            <tbody>
              ${knownIndexes(charts, history)
                .reverse()
                .map(
                  i => html`
                    <tr>
                      <th scope="row">${formatTime(1000 * history.times[i])}</th>
                      ${columns.map(
                        ([chart, field]) => html`<td>${formatValue(chart, history[field][i])}</td>`,
                      )}
                    </tr>
                  `,
                )}
            </tbody>
          </table>
        </div>
      `}
    </details>
  `;
}
