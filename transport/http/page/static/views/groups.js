// These views list Kafka's consumer groups, and show one group with its members and its lag.

import {html} from '../vendor/preact.js';
import {currentRoute, navigate, routeURL} from '../router.js';
import {path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {Badge} from '../components/badge.js';
import {confirm} from '../components/dialog.js';
import {ErrorMessage} from '../components/error_message.js';
import {ObjectFindings} from '../components/findings.js';
import {NameFilter} from '../components/name_filter.js';
import {notify} from '../components/notice.js';
import {Pagination, Table} from '../components/table.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatCount, formatRelativeTime, pluralize} from '../format.js';

const groupPath = g => path`groups/${g.vhost}/${g.name}`;

const GroupState = ({group: {state}}) =>
  state === 'Stable'
    ? html`<${Badge} tone="good">stable<//>`
    : html`<${Badge}>${state === 'Empty' ? 'no members' : 'rebalancing'}<//>`;

const TopicLink = ({vhost, topic}) =>
  html`<a href=${routeURL(['streams', vhost, topic, 'consumers'])}><bdi>${topic}</bdi></a>`;

const groupColumns = [
  {
    name: 'Group',
    kind: 'subject',
    cell: g => html`
      <a class="name" href=${routeURL(['groups', g.vhost, g.name])}><bdi>${g.name}</bdi></a>
      ${g.vhost !== '/' && html` <span class="muted">in ${g.vhost}</span>`} <${GroupState} group=${g} />
    `,
  },
  {
    name: 'Topics',
    kind: 'wide',
    cell: g => g.topics.map((topic, i) => html`${i > 0 && ', '}<${TopicLink} vhost=${g.vhost} topic=${topic} />`),
  },
  {name: 'Members', kind: 'number', cell: g => formatCount(g.member_count)},
  {name: 'Lag', kind: 'number', cell: g => formatCount(g.lag)},
];

export function Groups() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const {data, error} = usePolling('groups', {page: query.get('page') ?? 1, page_size: 50, name});
  return html`
    <div class="head list-head"><${NameFilter} name=${name} noun="groups by name" /></div>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${Table}
        caption="Consumer groups"
        columns=${groupColumns}
        rows=${data?.items}
        id=${groupPath}
        empty=${name
          ? `No group name contains “${name}”.`
          : 'There are no consumer groups whose topics you may read. Kafka consumers create them.'}
      />
    `}
    <${Pagination} list=${data} noun="groups" />
  `;
}

const partitionID = p => `${p.topic}:${p.partition}`;

function offsetColumns(g) {
  const readers = new Map(g.members.flatMap(m => m.assignments.map(a => [partitionID(a), m.client_id])));
  return [
    {name: 'Topic', kind: 'subject', cell: o => html`<${TopicLink} vhost=${g.vhost} topic=${o.topic} />`},
    {name: 'Partition', kind: 'number', cell: o => formatCount(o.partition)},
    {name: 'Client', kind: 'wide', cell: o => html`<bdi>${readers.get(partitionID(o)) ?? '–'}</bdi>`},
    {
      name: 'Offset',
      kind: 'number wide',
      cell: o => html`
        <a href=${routeURL(['streams', g.vhost, o.topic], {partition: String(o.partition), offset: String(o.end_offset - o.lag)})}>
          ${o.uncommitted ? 'none' : formatCount(o.offset)}
        </a>
      `,
    },
    {name: 'Lag', kind: 'number', cell: o => formatCount(o.lag)},
    {name: 'Updated', kind: 'number wide', cell: o => (o.uncommitted ? 'never' : formatRelativeTime(o.updated_at))},
  ];
}

const memberColumns = [
  {name: 'Client', kind: 'subject', cell: m => html`<bdi>${m.client_id || '–'}</bdi>`},
  {name: 'Member ID', kind: 'widest', cell: m => html`<bdi>${m.member_id}</bdi>`},
  {name: 'Host', kind: 'wide', cell: m => m.client_host},
  {name: 'Partitions', cell: m => html`<bdi>${m.assignments.map(partitionID).join(', ') || '–'}</bdi>`},
];

export function Group({names: [vhost, name]}) {
  const {data, error} = usePolling(groupPath({vhost, name}));
  const g = error?.status === 404 ? undefined : data;
  useTitle(name);
  return html`
    <p class="crumb"><a href="#/groups">← Consumer groups</a></p>
    <div class="head">
      <div class="title">
        <h1><bdi>${name}</bdi>${vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}</h1>
        ${g && html`<${GroupState} group=${g} />`}
      </div>
      ${g?.member_count === 0 &&
      html`<div class="actions"><button class="danger" onClick=${() => confirmDelete(g)}>Delete group…</button></div>`}
    </div>
    <${ErrorMessage} error=${error} />
    ${g &&
    html`
      <${ObjectFindings} kind="group" vhost=${vhost} name=${name} />
      <p class="lead">
        This group has ${pluralize(g.member_count, 'member')}, and ${pluralize(g.lag, 'record')} to read.
        ${g.uncommitted_lag > 0 &&
        ` That includes ${pluralize(g.uncommitted_lag, 'record')} in partitions without an offset, which a consumer skips if it starts at the end.`}
      </p>
      <h2>Offsets</h2>
      <${Table}
        caption="Offsets"
        columns=${offsetColumns(g)}
        rows=${g.offsets}
        id=${partitionID}
        empty="This group has committed no offsets."
      />
      <h2>Members</h2>
      <${Table}
        caption="Members"
        columns=${memberColumns}
        rows=${g.members}
        id=${m => m.member_id}
        empty="No consumer of this group is running."
      />
    `}
  `;
}

const confirmDelete = g =>
  confirm({
    title: `Delete group ${g.name}?`,
    danger: true,
    submitLabel: 'Delete group',
    text: 'This permanently deletes its offsets. A consumer that joins it again starts where its auto.offset.reset says. No records are deleted.',
    run: async () => {
      await request('DELETE', groupPath(g));
      notify(`Deleted group ${g.name}.`);
      navigate(['groups']);
    },
  });
