// This module polls the API while the page is visible.

import {useLayoutEffect, useRef, useState} from './vendor/preact.js';
import {encodeQuery, get, request} from './api.js';
import {store, useStore} from './store.js';

// refreshPaused stops all polling, so that the screen does not change.
export const refreshPaused = store(false);

const refreshCount = store(0);

// refreshAll refetches all data on the screen. Call it after a change.
export const refreshAll = () => {
  refreshCount.value++;
};

const defaultIntervalMs = 5_000;
// A slow request is repeated after this multiple of its duration, which limits the load on the
// node.
const slowdownFactor = 20;

// cache holds the latest responses, so that a view that was shown before appears at once.
const cache = new Map();
const cacheSizeMax = 60;

function addToCache(key, response) {
  cache.delete(key);
  cache.set(key, response);
  if (cache.size > cacheSizeMax) cache.delete(cache.keys().next().value);
}

const keyOf = (path, query) => path + '?' + encodeQuery(query);

// prefetched holds the promises of prefetched responses, by key.
const prefetched = new Map();

// prefetch starts requests, each [path, query], so that the node works on them while render builds
// the views that need them. Later views do not get these responses, because the user may have
// changed by then.
export function prefetch(requests, render) {
  if (document.visibilityState !== 'hidden')
    for (const request of requests) prefetched.set(keyOf(...request), get(...request));
  render();
  prefetched.clear();
}

// usePolling fetches a path periodically and returns {data, error, refresh}. data is undefined
// until the first response, and keeps its value if a later request fails. A null path disables the
// hook. A slow request lengthens the interval, up to intervalMaxMs.
export function usePolling(path, query, {intervalMs = defaultIntervalMs, intervalMaxMs = Infinity} = {}) {
  const key = path === null ? null : keyOf(path, query);
  const [state, setState] = useState({});
  const [localRefreshes, setLocalRefreshes] = useState(0);
  const generation = localRefreshes + useStore(refreshCount);
  const fetchedGeneration = useRef(0);
  const paused = useStore(refreshPaused);

  // A layout effect starts the request without waiting for the browser to paint.
  useLayoutEffect(() => {
    if (key === null) return;
    let timer = 0;
    let running = false;
    const controller = new AbortController();
    const poll = async () => {
      clearTimeout(timer);
      if (running || controller.signal.aborted || document.visibilityState === 'hidden') return;
      running = true;
      const start = performance.now();
      try {
        const data = await (prefetched.get(key) ?? get(path, query, controller.signal));
        // A prefetched request cannot be aborted, so its response can still arrive.
        if (controller.signal.aborted) return;
        addToCache(key, data);
        setState({key, data});
      } catch (error) {
        if (controller.signal.aborted) return;
        setState(previous => ({
          ...previous,
          key,
          data: previous.key === key ? previous.data : cache.get(key),
          error,
        }));
        // A view that is opened again must not start with data that the node no longer confirms.
        if (error.status) cache.delete(key);
      } finally {
        running = false;
      }
      const backOffMs = Math.min(slowdownFactor * (performance.now() - start), intervalMaxMs);
      if (!paused) timer = setTimeout(poll, Math.max(intervalMs, backOffMs));
    };
    if (!paused || !cache.has(key) || fetchedGeneration.current !== generation) poll();
    fetchedGeneration.current = generation;
    const onVisibilityChange = () => {
      if (!paused) poll();
    };
    document.addEventListener('visibilitychange', onVisibilityChange);
    return () => {
      controller.abort();
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', onVisibilityChange);
    };
  }, [key, intervalMs, generation, paused]);

  const current = state.key === key ? state : {data: cache.get(key)};
  return {data: current.data, error: current.error, refresh: () => setLocalRefreshes(n => n + 1)};
}

const repeatIntervalMs = 2_000;

// useRequest is for a response that is too costly to poll, or that never changes. It fetches a path
// once, and again after refreshAll. It returns {data, error, isLoading, loadedAt}, and data keeps
// its value while the same request is repeated. While repeatWhile returns true for the data, the
// request is repeated in the background. If that fails, data keeps its value, error is set, and the
// repetition goes on.
export function useRequest(path, query, {timeoutMs, repeatWhile} = {}) {
  const key = keyOf(path, query);
  const generation = useStore(refreshCount);
  const [state, setState] = useState({});
  useLayoutEffect(() => {
    const controller = new AbortController();
    const {signal} = controller;
    const finish = outcome => signal.aborted || setState({key, generation, ...outcome});
    let timer = 0;
    let latest;
    const load = async () => {
      const start = performance.now();
      let delayMs = repeatIntervalMs;
      try {
        const data = await request('GET', path, {query, signal, timeoutMs});
        latest = {data, loadedAt: Date.now()};
        finish(latest);
        delayMs = Math.max(delayMs, slowdownFactor * (performance.now() - start));
      } catch (error) {
        finish({...latest, error});
      }
      if (!signal.aborted && latest && repeatWhile?.(latest.data)) timer = setTimeout(repeat, delayMs);
    };
    const repeat = () => {
      if (refreshPaused.value || document.visibilityState === 'hidden') timer = setTimeout(repeat, repeatIntervalMs);
      else load();
    };
    load();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [key, generation]);
  const current = state.key === key ? state : {};
  const isLoading = current.generation !== generation;
  const {data, error, loadedAt} = current;
  return {data, error: isLoading ? undefined : error, isLoading, loadedAt};
}
