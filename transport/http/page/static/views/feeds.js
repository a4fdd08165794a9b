// These views list the feeds, and show one feed with its offset in each partition.

import {html} from '../vendor/preact.js';
import {currentRoute, navigate} from '../router.js';
import {request} from '../api.js';
import {usePolling} from '../polling.js';
import {confirm} from '../components/dialog.js';
import {ErrorMessage} from '../components/error_message.js';
import {FeedDestination, feedPath, FeedState, FeedTable, FeedToggle, FeedTopic} from '../components/feed_table.js';
import {ObjectFindings} from '../components/findings.js';
import {NameFilter} from '../components/name_filter.js';
import {openNewFeedDialog} from '../components/new_feed.js';
import {notify} from '../components/notice.js';
import {Pagination, Table} from '../components/table.js';
import {usePermissions} from '../permissions.js';
import {hasTag, isStoredUser} from '../session.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {formatCount, toSentence} from '../format.js';
import {LinkedText} from '../components/manual_link.js';

export function Feeds() {
  const {query} = useStore(currentRoute);
  const name = query.get('name') ?? '';
  const {data, error} = usePolling('feeds', {page: query.get('page') ?? 1, page_size: 50, name});
  const can = usePermissions();
  const canCreate = can('read') && can('write') && (isStoredUser() || hasTag());
  return html`
    <div class="head list-head">
      <${NameFilter} name=${name} noun="feeds by name" />
      ${canCreate && html`<button class="primary" onClick=${openNewFeedDialog}>New feed…</button>`}
    </div>
    <${ErrorMessage} error=${error} />
    ${(data || !error) &&
    html`
      <${FeedTable}
        feeds=${data?.items}
        empty=${name
          ? `No feed name contains “${name}”.`
          : 'There are no feeds. A feed turns each message of a stream or a topic into a job.'}
      />
    `}
    <${Pagination} list=${data} noun="feeds" />
  `;
}

const partitionColumns = [
  {
    name: 'Partition',
    kind: 'subject',
    cell: p => html`Partition ${p.partition}${p.reason && html`<div class="note"><${LinkedText} text=${toSentence(p.reason)} /></div>`}`,
  },
  {name: 'Offset', kind: 'number', cell: p => formatCount(p.offset)},
  {name: 'Lag', kind: 'number', cell: p => formatCount(p.lag)},
];

export function Feed({names: [vhost, name]}) {
  const {data, error} = usePolling(feedPath({vhost, name}));
  const f = error?.status === 404 ? undefined : data;
  useTitle(name);
  return html`
    <p class="crumb"><a href="#/feeds">← Feeds</a></p>
    <div class="head">
      <div class="title">
        <h1><bdi>${name}</bdi>${vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}</h1>
        ${f && html`<${FeedState} feed=${f} />`}
      </div>
      ${f?.can_change &&
      html`
        <div class="actions">
          <${FeedToggle} feed=${f} /><button class="danger" onClick=${() => confirmDelete(f)}>Delete feed…</button>
        </div>
      `}
    </div>
    <${ErrorMessage} error=${error} />
    ${f &&
    html`
      <${ObjectFindings} kind="feed" vhost=${vhost} name=${name} />
      <h2>Details</h2>
      <dl class="settings">
        ${f.reason && html`<div><dt>Why it has stopped</dt><dd><${LinkedText} text=${toSentence(f.reason)} /></dd></div>`}
        <div><dt>Topic</dt><dd><${FeedTopic} feed=${f} /></dd></div>
        <div><dt>Destination</dt><dd><${FeedDestination} feed=${f} /></dd></div>
        <div><dt>Owner</dt><dd><bdi>${f.user}</bdi></dd></div>
        <div><dt>Lag</dt><dd>${formatCount(f.lag)}</dd></div>
        <div>
          <dt>Messages</dt>
          <dd>${formatCount(f.jobs)} became jobs, ${formatCount(f.skipped)} skipped, ${formatCount(f.missed)} missed</dd>
        </div>
      </dl>
      <h2>Partitions</h2>
      <${Table}
        caption="Partitions"
        columns=${partitionColumns}
        rows=${f.partitions}
        id=${p => p.partition}
        empty="The topic does not exist."
      />
    `}
  `;
}

const confirmDelete = f =>
  confirm({
    title: `Delete feed ${f.name}?`,
    danger: true,
    submitLabel: 'Delete feed',
    text: 'This permanently deletes its offsets, so a new feed can turn the same messages into jobs again. No messages or jobs are deleted.',
    run: async () => {
      await request('DELETE', feedPath(f));
      notify(`Deleted feed ${f.name}.`);
      navigate(['feeds']);
    },
  });
