// This component lists schedules with their next run and the outcome of their last one.

import {html} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {formatRelativeTime, formatTimeUntil, toSentence} from '../format.js';
import {describeOutcome, scheduleID, scheduleURL} from '../schedules.js';
import {Badge} from './badge.js';
import {FindingBadges} from './findings.js';
import {ZonedTime} from './next_runs.js';
import {ScheduleActions} from './schedule_actions.js';
import {Table} from './table.js';

export const ScheduleBadges = ({schedule: s}) => html`
  ${s.paused && html` <${Badge}>paused<//>`}
  <${FindingBadges} findings=${s.findings} />
`;

// Destination links to the queue if the schedule publishes to the default exchange.
export function Destination({schedule: s}) {
  const link = (section, name) =>
    html`<a href=${routeURL([section, s.vhost, name])}><bdi>${name}</bdi></a>`;
  if (!s.exchange) return html`queue ${link('queues', s.routing_key)}`;
  return html`
    exchange ${link('exchanges', s.exchange)}
    ${s.routing_key && html`<span class="note">routing key <bdi>${s.routing_key}</bdi></span>`}
  `;
}

export function LastRun({schedule: {last_run: run}}) {
  if (!run) return html`<span class="muted">not run yet</span>`;
  const outcome = describeOutcome(run);
  return html`
    <${Badge} tone=${outcome.tone}>${outcome.label}<//> <span class="muted nowrap">
      ${formatRelativeTime(run.at)}${run.manual && ', manual'}
    </span>
    ${run.reason && html`<span class="note"><bdi>${toSentence(run.reason)}</bdi></span>`}
  `;
}

function NextRun({schedule: s}) {
  const [time] = s.next_runs;
  if (!time) return html`<span class="zero">–</span>`;
  return html`
    <span class="nowrap">${s.overdue ? formatRelativeTime(time) : formatTimeUntil(time)}</span>
    <span class="note"><${ZonedTime} time=${time} /></span>
  `;
}

const columns = [
  {
    name: 'Schedule',
    kind: 'schedule-column',
    cell: s => html`
      <a class="name" href=${scheduleURL(s)}><bdi>${s.name}</bdi></a>
      ${s.vhost !== '/' && html` <span class="muted">in ${s.vhost}</span>`}
      <${ScheduleBadges} schedule=${s} />
      <span class="note"><code>${s.cron}</code> in ${s.zone}</span>
      ${!s.paused && html`<span class="narrow">Next run: <${NextRun} schedule=${s} /></span>`}
      ${s.last_run && html`<span class="narrow">Last run: <${LastRun} schedule=${s} /></span>`}
    `,
  },
  {name: 'Publishes to', kind: 'wide destination', cell: s => html`<${Destination} schedule=${s} />`},
  {name: 'Next run', kind: 'wide', cell: s => html`<${NextRun} schedule=${s} />`},
  {name: 'Last run', kind: 'wide', cell: s => html`<${LastRun} schedule=${s} />`},
];

const actionsColumn = {
  name: html`<span class="sr-only">Actions</span>`,
  kind: 'actions-cell',
  cell: s => html`<${ScheduleActions} schedule=${s} inRow />`,
};

export const ScheduleTable = ({schedules, empty}) => html`
  <${Table}
    caption="Schedules"
    columns=${schedules?.some(s => s.can_change) ? [...columns, actionsColumn] : columns}
    rows=${schedules}
    id=${scheduleID}
    empty=${empty}
  />
`;
