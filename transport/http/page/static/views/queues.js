import {html} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {NameFilter} from '../components/name_filter.js';
import {openNewQueueDialog} from '../components/new_queue.js';
import {queueColumns, QueueTable} from '../components/queue_table.js';
import {Pagination} from '../components/table.js';
import {ErrorMessage} from '../components/error_message.js';
import {usePermissions} from '../permissions.js';
import {useHasStreams, useQueueList} from '../queue_lists.js';
import {useTitle} from '../title.js';
import {useStore} from '../store.js';

const pageSize = 50;

export function Queues() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const by = query.get('sort') ?? 'trouble';
  const down = !query.get('up');
  const {data, error} = useQueueList({
    page: query.get('page') ?? 1,
    page_size: pageSize,
    name,
    sort: by,
    sort_reverse: down,
    columns: queueColumns,
  });
  useTitle('Queues');
  const can = usePermissions();
  return html`
    <div class="head">
      <h1>Queues</h1>
      ${can('configure') && html`<button class="primary" onClick=${openNewQueueDialog}>New queue…</button>`}
    </div>
    <div class="head">
      <${NameFilter} name=${name} noun="queues by name" />
      <${StreamsPointer} name=${name} />
    </div>
    <${ErrorMessage} error=${error} />
    <${QueueTable}
      queues=${data?.items}
      sorted=${{by, down}}
      empty=${describeEmpty(name)}
    />
    <${Pagination} list=${data} noun="queues" />
  `;
}

function describeEmpty(name) {
  return name
    ? `No queue name contains “${name}”.`
    : 'There are no queues yet. Applications usually declare their queues when they start.';
}

const StreamsPointer = ({name}) =>
  useHasStreams(name) &&
  html`
    <p class="more streams-pointer">
      ${name ? 'Matching streams' : 'Streams'} and topics are under <a href=${routeURL(['streams'], {name})}>Streams</a>.
    </p>
  `;
