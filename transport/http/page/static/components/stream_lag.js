// This component shows the lag of a stream's consumer names over time. Each name has its own chart,
// because their lags can differ by orders of magnitude.

import {html, useState} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {path} from '../api.js';
import {usePermissions} from '../permissions.js';
import {usePolling} from '../polling.js';
import {useStore} from '../store.js';
import {formatCount, pluralize} from '../format.js';
import {HistorySection, selectedRange} from './charts.js';
import {countAxis} from './plot.js';

const chartsMax = 6;

// startsOpen is false on a phone, and if the user has come for particular messages, the bindings or
// the settings, so that those are on the first screen.
function startsOpen() {
  const {segments, query} = currentRoute.value;
  const isRelevantTab = segments.length === 3 || segments[3] === 'consumers';
  return isRelevantTab && query.size === 0 && !matchMedia('(max-width: 760px)').matches;
}

// StreamLag takes the API object of a stream, or undefined while that is loading.
export function StreamLag({queue: q}) {
  const [open, setOpen] = useState(startsOpen);
  const can = usePermissions(q?.vhost);
  if (!q?.stream.consumer_names || !can('read', q.name)) return null;
  return html`
    <details class="statistics lag-charts" open=${open} onToggle=${event => setOpen(event.target.open)}>
      <summary>Lag by consumer name</summary>
      ${open && html`<${LagCharts} queue=${q} />`}
    </details>
  `;
}

function LagCharts({queue: q}) {
  const range = useStore(selectedRange);
  const [name, setName] = useState('');
  const {data, error} = usePolling(path`streams/${q.vhost}/${q.name}/lag`, {
    range,
    name,
    limit: chartsMax,
  });
  // The API sorts by lag. In that order, the charts would keep changing places.
  const items = (data?.items ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const history = data && {
    ...data,
    ...Object.fromEntries(items.map((item, i) => [fieldOf(i), item.lag])),
  };
  return html`
    <${HistorySection} title="Lag history" charts=${items.map(chartOf)} data=${history} error=${error}>
      ${(q.stream.consumer_names > chartsMax || name) &&
      html`
        <div class="lag-filter">
          <input
            type="search"
            aria-label="Filter the charts by consumer name"
            placeholder="Filter by name"
            autocomplete="off"
            spellcheck=${false}
            value=${name}
            onInput=${event => setName(event.target.value)}
          />
          <span class="muted" aria-live="polite">${data && describeSelection(data, name)}</span>
        </div>
      `}
    <//>
  `;
}

const fieldOf = index => `lag-${index}`;

const chartOf = ({name}, index) => ({
  title: name,
  axis: countAxis,
  format: formatCount,
  lines: [[fieldOf(index), 'Lag', name]],
});

function describeSelection({total, items}, name) {
  if (total === 0) return `No consumer name contains “${name}”.`;
  if (total === items.length) return '';
  return `These are the ${items.length} of ${pluralize(total, 'name')} with the highest lag.`;
}
