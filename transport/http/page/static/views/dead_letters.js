import {html} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {filterOf} from '../filters.js';
import {usePolling} from '../polling.js';
import {DeadLetterTable} from '../components/dead_letter_table.js';
import {FilterBar} from '../components/filter_bar.js';
import {RecentMoves} from '../components/recent_moves.js';
import {ErrorMessage} from '../components/error_message.js';
import {useStore} from '../store.js';

export function DeadLetters() {
  const filter = filterOf(useStore(currentRoute).query);
  const {data, error} = usePolling('dead-letters', filter);
  return html`
    <p class="lead">
      Dead letters are grouped by the queue where they failed and by reason. Select a group to inspect its messages.
    </p>
    <${FilterBar} first="since" hideStates />
    <${ErrorMessage} error=${error} />
    <${DeadLetterTable} groups=${data?.groups} filter=${filter} />
    ${data?.complete === false &&
    html`
      <p class="callout warning">
        This list is incomplete, because there are too many messages to search in time.
      </p>
    `}
    ${data?.groups.length === 0 &&
    filter.died_in &&
    html`<${UnknownQueue} name=${filter.died_in[0]} />`}
    <${RecentMoves} />
  `;
}

// UnknownQueue warns if no queue has the name, so that a misspelled filter does not look like an
// empty result.
function UnknownQueue({name}) {
  const {data} = usePolling('queues', {name, page: 1, page_size: 100, columns: 'name'});
  if (!data || data.page_count > 1 || data.items.some(q => q.name === name)) return null;
  const similar = data.items[0]?.name;
  return html`
    <p class="callout warning">
      There is no queue named “<bdi>${name}</bdi>”.
      ${similar &&
      html` Did you mean <a href=${routeURL(['dead'], {died_in: similar})}><bdi>${similar}</bdi></a>?`}
    </p>
  `;
}
