// This view has the tabs for streams, and for the consumer groups, feeds and transactions that use
// them.

import {html} from '../vendor/preact.js';
import {currentRoute} from '../router.js';
import {ErrorMessage} from '../components/error_message.js';
import {NameFilter} from '../components/name_filter.js';
import {openNewStreamDialog} from '../components/new_queue.js';
import {streamColumns, StreamTable} from '../components/stream_table.js';
import {Pagination} from '../components/table.js';
import {TabbedSection} from '../components/tabs.js';
import {usePermissions} from '../permissions.js';
import {useStreamList} from '../queue_lists.js';
import {useStore} from '../store.js';
import {Feeds} from './feeds.js';
import {Groups} from './groups.js';
import {Transactions} from './transactions.js';

const tabs = [
  {path: 'streams', name: 'Streams and topics', view: StreamList},
  {path: 'groups', name: 'Consumer groups', view: Groups},
  {path: 'feeds', name: 'Feeds', view: Feeds},
  {path: 'transactions', name: 'Transactions', view: Transactions},
];

export function Streams() {
  const {segments} = useStore(currentRoute);
  return html`<${TabbedSection} name="Streams" tabs=${tabs} path=${segments[0]} />`;
}

function StreamList() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const by = query.get('sort') ?? 'trouble';
  const down = !query.get('up');
  const {data, error} = useStreamList({
    page: query.get('page') ?? 1,
    page_size: 50,
    name,
    sort: by,
    sort_reverse: down,
    columns: streamColumns,
  });
  const can = usePermissions();
  return html`
    <div class="head list-head">
      <${NameFilter} name=${name} noun="streams by name" />
      ${can('configure') && html`<button class="primary" onClick=${openNewStreamDialog}>New stream…</button>`}
    </div>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${StreamTable}
        streams=${data?.items}
        sorted=${{by, down}}
        empty=${name
          ? `No stream name contains “${name}”.`
          : 'There are no streams yet. A stream keeps its messages after they are read, and Kafka clients see it as a topic.'}
      />
    `}
    <${Pagination} list=${data} noun="streams" />
  `;
}
