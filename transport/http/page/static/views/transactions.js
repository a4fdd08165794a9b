// These views list Kafka's transactional IDs, and show one with its open transaction.

import {html} from '../vendor/preact.js';
import {currentRoute, routeURL, updateQuery} from '../router.js';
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
import {formatCount, formatMillis, formatRelativeTime, pluralize} from '../format.js';

const transactionPath = t => path`transactions/${t.vhost}/${t.name}`;

const TransactionState = ({state}) => html`<${Badge} tone=${state === 'committed' ? 'good' : ''}>${state}<//>`;

const AbortButton = ({transaction: t}) =>
  t.state === 'open' &&
  t.can_abort &&
  html`<button class="danger" aria-label="Abort… ${t.name}" onClick=${() => confirmAbort(t)}>Abort…</button>`;

const listColumns = [
  {
    name: 'Transactional ID',
    kind: 'subject',
    cell: t => html`
      <a class="name" href=${routeURL(['transactions', t.vhost, t.name])}><bdi>${t.name}</bdi></a>
      ${t.vhost !== '/' && html` <span class="muted">in ${t.vhost}</span>`} <${TransactionState} state=${t.state} />
    `,
  },
  {name: 'User', kind: 'wide', cell: t => html`<bdi>${t.user}</bdi>`},
  {name: 'Began', kind: 'number', cell: t => (t.started_at ? formatRelativeTime(t.started_at) : '–')},
  {name: 'Timeout', kind: 'number wide', cell: t => formatMillis(t.timeout_ms)},
  {name: 'Partitions', kind: 'number wide', cell: t => formatCount(t.partition_count)},
  {
    name: html`<span class="sr-only">Actions</span>`,
    kind: 'actions-cell',
    cell: t => html`<${AbortButton} transaction=${t} />`,
  },
];

const StateChoice = ({state}) => html`
  <div class="choice" role="group" aria-label="State">
    <button aria-pressed=${!state} onClick=${() => updateQuery({state: undefined, page: undefined})}>All</button>
    <button aria-pressed=${state === 'open'} onClick=${() => updateQuery({state: 'open', page: undefined})}>Open</button>
  </div>
`;

export function Transactions() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const state = query.get('state');
  const page = query.get('page') ?? 1;
  const {data, error} = usePolling('transactions', {page, page_size: 50, name, state});
  return html`
    <div class="head list-head">
      <${NameFilter} name=${name} noun="transactional IDs" />
      <${StateChoice} state=${state} />
    </div>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${Table}
        caption="Transactions"
        columns=${listColumns}
        rows=${data?.items}
        id=${transactionPath}
        empty=${name || state
          ? 'No transactional ID matches.'
          : 'There are no transactional IDs that you may see. Kafka producers with a transactional.id create them.'}
      />
    `}
    <${Pagination} list=${data} noun="transactional IDs" />
  `;
}

const topicColumn = vhost => ({
  name: 'Topic',
  kind: 'subject',
  cell: p => html`<a href=${routeURL(['streams', vhost, p.topic, 'partitions'])}><bdi>${p.topic}</bdi></a>`,
});

const partitionColumns = vhost => [
  topicColumn(vhost),
  {name: 'Partition', kind: 'number', cell: p => formatCount(p.partition)},
  {name: 'First offset', kind: 'number wide', cell: p => (p.first_offset < 0 ? '–' : formatCount(p.first_offset))},
  {name: 'Hidden messages', kind: 'number', cell: p => formatCount(p.hidden_offsets)},
];

const offsetColumns = vhost => [
  {name: 'Group', cell: o => html`<a href=${routeURL(['groups', vhost, o.group])}><bdi>${o.group}</bdi></a>`},
  topicColumn(vhost),
  {name: 'Partition', kind: 'number', cell: o => formatCount(o.partition)},
  {name: 'Offset', kind: 'number', cell: o => formatCount(o.offset)},
];

export function Transaction({names: [vhost, name]}) {
  const {data, error} = usePolling(transactionPath({vhost, name}));
  const t = error?.status === 404 ? undefined : data;
  useTitle(name);
  return html`
    <p class="crumb"><a href="#/transactions">← Transactions</a></p>
    <div class="head">
      <div class="title">
        <h1><bdi>${name}</bdi>${vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}</h1>
        ${t && html`<${TransactionState} state=${t.state} />`}
      </div>
      ${t && html`<div class="actions"><${AbortButton} transaction=${t} /></div>`}
    </div>
    <${ErrorMessage} error=${error} />
    ${t &&
    html`
      <${ObjectFindings} kind="transaction" vhost=${vhost} name=${name} />
      <p class="lead">This ID belongs to user <bdi>${t.user}</bdi>. ${describeState(t)}</p>
      ${t.state === 'open' && html`<${OpenTransaction} transaction=${t} />`}
    `}
  `;
}

function describeState(t) {
  if (t.state === 'open')
    return `Its transaction began ${formatRelativeTime(t.started_at)}, and has a timeout of ${formatMillis(t.timeout_ms)}.`;
  if (t.state === 'empty') return 'Its producer has not begun a transaction yet.';
  return `Its last transaction was ${t.state} ${formatRelativeTime(t.ended_at)}.`;
}

const OpenTransaction = ({transaction: t}) => html`
  <h2>Partitions</h2>
  <${Table}
    caption="Partitions"
    columns=${partitionColumns(t.vhost)}
    rows=${t.partitions}
    id=${p => `${p.topic}:${p.partition}`}
    empty="The transaction has no partitions yet."
  />
  <h2>Pending offsets</h2>
  <${Table}
    caption="Pending offsets"
    columns=${offsetColumns(t.vhost)}
    rows=${t.offsets}
    id=${o => `${o.topic}:${o.partition}:${o.group}`}
    empty="The transaction stores no offsets of a consumer group."
  />
`;

// The request names the start, because the producer may begin another transaction meanwhile.
const confirmAbort = t =>
  confirm({
    title: `Abort the transaction of ${t.name}?`,
    danger: true,
    submitLabel: 'Abort transaction',
    text: `This permanently discards its records in ${pluralize(t.partition_count, 'partition')}, and lets their readers continue. Its producer gets an error.`,
    run: async () => {
      await request('POST', transactionPath(t) + '/abort', {query: {started_at: t.started_at}});
      notify(`Aborted the transaction of ${t.name}.`);
    },
  });
