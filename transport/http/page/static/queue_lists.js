// This module fetches pages of queues and of streams, which the API has in one list.

import {usePolling} from './polling.js';

// useQueueList and useStreamList are like usePolling. query must ask for a page, and for the column
// "stream".
export const useQueueList = query => useList(query, false);
export const useStreamList = query => useList(query, true);

// useList also filters the rows itself, because during an upgrade a load balancer may send the
// request to a node that ignores the parameter "stream".
function useList(query, stream, options) {
  const {data, error} = usePolling('queues', {...query, stream: String(stream)}, options);
  return {data: data && {...data, items: data.items.filter(q => Boolean(q.stream) === stream)}, error};
}

// useHasStreams reports whether the user can see a stream whose name contains the given text.
export function useHasStreams(name) {
  const query = {page: 1, page_size: 1, name, columns: 'stream'};
  return useList(query, true, {intervalMs: 60_000}).data?.items.length > 0;
}
