// These views list the exchanges and show one exchange with its bindings.

import {html} from '../vendor/preact.js';
import {currentRoute, delayedPrefix, routeURL} from '../router.js';
import {exchangeSegment, path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {StateBadge} from '../components/badge.js';
import {confirm} from '../components/dialog.js';
import {isSNSTopic, typeDescriptions} from '../components/exchange_types.js';
import {Messages} from '../components/messages.js';
import {NameFilter} from '../components/name_filter.js';
import {openNewExchangeDialog} from '../components/new_exchange.js';
import {notify} from '../components/notice.js';
import {openPublishDialog} from '../components/publish.js';
import {ExchangeBindings} from '../components/exchange_bindings.js';
import {ObjectFindings} from '../components/findings.js';
import {Pagination, Table} from '../components/table.js';
import {Subscriptions, TopicARN} from '../components/topic.js';
import {openTopicPublishDialog} from '../components/topic_publish.js';
import {ErrorMessage} from '../components/error_message.js';
import {FieldList} from '../components/field_list.js';
import {usePermissions} from '../permissions.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatCount, formatRate, pluralize} from '../format.js';

const nameOf = x => x.name || 'amq.default';
const rateIn = x => x.message_stats?.publish_in_details.rate ?? 0;
const rateOut = x => x.message_stats?.publish_out_details.rate ?? 0;

const scheduledIn = x => x.messages_delayed - (x.messages_postponed ?? 0);

const columns = [
  {
    name: 'Exchange',
    sort: 'name',
    cell: x => html`
      <a class="name" href=${routeURL(['exchanges', x.vhost, nameOf(x)])}>
        <bdi>${nameOf(x)}</bdi>
      </a>
      ${x.vhost !== '/' && html` <span class="muted">in ${x.vhost}</span>`}
      ${scheduledIn(x) > 0 &&
      html` <${StateBadge} state="scheduled">${formatCount(scheduledIn(x))} scheduled<//>`}
      ${x.messages_postponed > 0 &&
      html` <${StateBadge} state="postponed">${formatCount(x.messages_postponed)} postponed<//>`}
    `,
  },
  {name: 'Type', sort: 'type', cell: x => x.type},
  {
    name: 'In/s',
    sort: 'message_stats.publish_in_details.rate',
    kind: 'number',
    cell: x => formatRate(rateIn(x)),
  },
  {
    name: 'Out/s',
    sort: 'message_stats.publish_out_details.rate',
    kind: 'number wide',
    cell: x => formatRate(rateOut(x)),
  },
  {
    name: 'Features',
    kind: 'wide',
    cell: x =>
      [
        x.durable ? 'durable' : 'transient',
        x.internal && 'internal',
        x.auto_delete && 'auto-delete',
      ]
        .filter(Boolean)
        .join(', '),
  },
];

export function Exchanges() {
  const {query} = useStore(currentRoute);
  // Sort the busiest first by default, because every virtual host has seven built-in exchanges that
  // are rarely used.
  const name = query.get('name') ?? '';
  const by = query.get('sort') ?? 'message_stats.publish_in_details.rate';
  const down = !query.get('up');
  const {data, error} = usePolling('exchanges', {
    page: query.get('page') ?? 1,
    page_size: 50,
    name,
    sort: by,
    sort_reverse: down,
  });
  const can = usePermissions();
  return html`
    <p class="lead">Publishers send each message to an exchange, whose bindings route it to queues and streams.</p>
    <div class="head list-head">
      <${NameFilter} name=${name} noun="exchanges by name" />
      ${can('configure') &&
      html`<button class="primary" onClick=${openNewExchangeDialog}>New exchange…</button>`}
    </div>
    <${ErrorMessage} error=${error} />
    <${Table}
      caption="Exchanges"
      columns=${columns}
      rows=${data?.items}
      id=${x => x.vhost + '\n' + x.name}
      sorted=${{by, down}}
      empty=${name ? `No exchange name contains “${name}”.` : 'There are no exchanges.'}
    />
    <${Pagination} list=${data} noun="exchanges" />
  `;
}

export function Exchange({names: [vhost, name]}) {
  const segment = exchangeSegment(name);
  const {data: x, error} = usePolling(path`exchanges/${vhost}/${segment}`);
  useTitle(name);
  const can = usePermissions(vhost);
  const isBuiltin = name.startsWith('amq.');
  const delayedNote = x?.messages_delayed
    ? `This exchange holds ${pluralize(x.messages_delayed, 'delayed message')}`
    : '';
  const publish = () =>
    isSNSTopic(x) ? openTopicPublishDialog(x) : openPublishDialog(vhost, x.name, '');
  const remove = () =>
    confirm({
      title: `Delete exchange ${name}?`,
      danger: true,
      submitLabel: 'Delete exchange',
      text:
        (delayedNote && `${delayedNote}, which will be lost. `) +
        'Clients that publish to the exchange will get an error. Its bindings will be deleted too. Queues and their messages are not affected.',
      run: async () => {
        await request('DELETE', path`exchanges/${vhost}/${segment}`);
        notify(`Deleted exchange ${name}.`);
        location.hash = '#/exchanges';
      },
    });
  return html`
    <p class="crumb"><a href="#/exchanges">← Routing</a></p>
    <div class="head">
      <h1><bdi>${name}</bdi></h1>
      <div class="actions">
        ${x && can('write', name) && html`<button onClick=${publish}>Publish…</button>`}
        ${!isBuiltin &&
        can('configure', name) &&
        html`<button class="danger" onClick=${remove}>Delete exchange…</button>`}
      </div>
    </div>
    <${ErrorMessage} error=${error} />
    ${x &&
    html`
      <p class="lead">
        ${typeDescriptions[x.type] ??
        `This is an exchange of type ${x.type}.`} Message rates: ${formatRate(
          rateIn(x),
        )}/s in, ${formatRate(rateOut(x))}/s out. ${delayedNote && delayedNote + '.'}
      </p>
      <${ObjectFindings} kind="exchange" vhost=${vhost} name=${name} />
    `}
    ${isSNSTopic(x) && html`<${TopicARN} topic=${x} /><${Subscriptions} topic=${x} />`}
    ${x &&
    !isSNSTopic(x) &&
    (x.name === ''
      ? html`
          <p class="empty">
            The default exchange is implicitly bound to every queue, with the queue’s name as the routing key.
          </p>
        `
      : html`<${ExchangeBindings} exchange=${x} />`)}
    ${delayedNote &&
    can('read', name) &&
    html`<h2>Scheduled messages</h2><${Messages} vhost=${vhost} queue=${delayedPrefix + name} />`}
    ${x &&
    Object.keys(x.arguments).length > 0 &&
    html`<h2>Arguments</h2><${FieldList} of=${x.arguments} />`}
    ${x?.attributes && html`<h2>SNS attributes</h2><${FieldList} of=${x.attributes} />`}
    ${x?.tags && html`<h2>Tags</h2><${FieldList} of=${x.tags} />`}
  `;
}
