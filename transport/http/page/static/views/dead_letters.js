import {html} from '../vendor/preact.js';
import {here} from '../address.js';
import {filterOf} from '../filters.js';
import {useLive} from '../live.js';
import {DeadTable} from '../parts/dead_table.js';
import {FilterBar} from '../parts/filter_bar.js';
import {RecentMoves} from '../parts/recent_moves.js';
import {Trouble} from '../parts/trouble.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';

export function DeadLetters() {
  const filter = filterOf(useStore(here).query);
  const {data, error} = useLive('dead-letters', filter);
  useTitle('Dead letters');
  return html`<h1>Dead letters</h1>
    <p class="lead">What failed for good, by the queue where it failed and why. Choose a number to look at the messages and to replay them.</p>
    <${FilterBar} first="since" oneState />
    <${Trouble} error=${error} />
    <${DeadTable} groups=${data?.groups} filter=${filter} />
    <${RecentMoves} />`;
}
