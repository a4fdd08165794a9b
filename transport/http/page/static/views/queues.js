import {html} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {usePolling} from '../polling.js';
import {NameFilter} from '../components/name_filter.js';
import {openNewQueueDialog} from '../components/new_queue.js';
import {queueColumns, QueueTable} from '../components/queue_table.js';
import {Pagination} from '../components/table.js';
import {ErrorMessage} from '../components/error_message.js';
import {usePermissions} from '../permissions.js';
import {useTitle} from '../title.js';
import {useStore} from '../store.js';

const pageSize = 50;

export function Queues() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const by = query.get('sort') ?? 'trouble';
  const down = !query.get('up');
  const {data, error} = usePolling('queues', {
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
      <div class="actions">
        ${data?.items.some(q => q.stream) &&
        html`<a class="button" href="#/groups">Consumer groups</a><a class="button" href="#/feeds">Feeds</a>`}
        ${can('configure') &&
        html`<button class="primary" onClick=${openNewQueueDialog}>New queue…</button>`}
      </div>
    </div>
    <${NameFilter} name=${name} noun="queues by name" />
    <${ErrorMessage} error=${error} />
    <${QueueTable}
      queues=${data?.items}
      sorted=${{by, down}}
      empty=${name
        ? `No queue name contains “${name}”.`
        : 'There are no queues yet. Applications usually declare their queues when they start.'}
    />
    <${Pagination} list=${data} noun="queues" />
  `;
}
