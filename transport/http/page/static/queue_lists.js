// This module fetches pages of queues and of streams, which the API has in one list.
//
// A node that does not know the filter "stream" ignores it. The rows of the other kind are therefore
// also removed here, and the counts of such a node include them.

import {useEffect, useState} from './vendor/preact.js';
import {usePolling} from './polling.js';

// This order puts streams before queues, and keeps the order of their names.
const streamsFirst = {sort: 'type', sort_reverse: true};

const isStream = q => Boolean(q.stream);

// useQueueList is like usePolling. query must ask for a page, and for the column "stream".
export function useQueueList(query) {
  const {data, error} = usePolling('queues', {...query, stream: 'false'});
  return {data: data && {...data, items: data.items.filter(q => !isStream(q))}, error};
}

// useStreamList is like useQueueList. isFiltered is false if the node ignores the filter, in which
// case the list is sorted by name and its length is known only on its last page.
export function useStreamList(query) {
  const [isFiltered, setFiltered] = useState(true);
  const {data, error} = usePolling('queues', {...query, stream: true, ...(!isFiltered && streamsFirst)});
  const hasQueues = Boolean(data) && !data.items.every(isStream);
  useEffect(() => {
    if (hasQueues) setFiltered(false);
  }, [hasQueues]);
  if (!hasQueues) return {data, error, isFiltered};
  return {data: isFiltered ? undefined : lastPageOfStreams(data), error, isFiltered};
}

function lastPageOfStreams(list) {
  const items = list.items.filter(isStream);
  const count = (list.page - 1) * list.page_size + items.length;
  return {...list, items, filtered_count: count, page_count: list.page};
}

// useHasStreams reports whether the user can see a stream whose name contains the given text.
export function useHasStreams(name) {
  const query = {page: 1, page_size: 1, name, columns: 'stream', stream: true, ...streamsFirst};
  return usePolling('queues', query, {intervalMs: 60_000}).data?.items.some(isStream) ?? false;
}
