// This component lists the recent runs of a schedule.

import {html} from '../vendor/preact.js';
import {formatDuration, formatRelativeTime, toSentence} from '../format.js';
import {describeOutcome} from '../schedules.js';
import {Badge} from './badge.js';
import {ZonedTime} from './next_runs.js';
import {Table} from './table.js';

// A run is shown as late if its delay is longer than an election explains.
const lateAfterSeconds = 10;

function describeTrigger(run) {
  if (run.manual) return 'manual';
  const delaySeconds = (new Date(run.at) - new Date(run.due)) / 1000;
  return delaySeconds > lateAfterSeconds ? `regular, ${formatDuration(delaySeconds)} late` : 'regular';
}

function Outcome({run}) {
  const {tone, label} = describeOutcome(run);
  return html`
    <${Badge} tone=${tone}>${label}<//>
    ${run.reason && html`<span class="note error-text"><bdi>${toSentence(run.reason)}</bdi></span>`}
  `;
}

const columns = [
  {
    name: 'Time',
    cell: run => html`
      <${ZonedTime} time=${run.at} /><span class="note">${formatRelativeTime(run.at)}</span>
    `,
  },
  {name: 'Trigger', cell: describeTrigger},
  {name: 'Outcome', cell: run => html`<${Outcome} run=${run} />`},
];

// RecentRuns shows nothing for a node that is too old to report the runs.
export const RecentRuns = ({runs}) =>
  runs &&
  html`
    <section class="recent-runs">
      <h2>Recent runs</h2>
      <${Table}
        caption="Recent runs, newest first"
        columns=${columns}
        rows=${runs}
        id=${run => runs.indexOf(run)}
        empty="The schedule has not run yet."
      />
    </section>
  `;
