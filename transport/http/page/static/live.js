// Answers that are asked for again while somebody looks.

import {useLayoutEffect, useRef, useState} from './vendor/preact.js';
import {get, search} from './ask.js';
import {store, useStore} from './store.js';

// frozen stops all questions, so that what is on the screen stays.
export const frozen = store(false);

const changes = store(0);

// askAll has everything on the screen asked for anew, after something was changed here.
export const askAll = () => { changes.value++; };

const everyDefault = 5_000;
const share = 20; // of the time, one part is spent on answers that are slow to find

// latest keeps answers, so that a place that was shown before is there at once.
const latest = new Map();
const latestMax = 60;

function keep(key, answer) {
  latest.delete(key);
  latest.set(key, answer);
  if (latest.size > latestMax) latest.delete(latest.keys().next().value);
}

const keyOf = (path, query) => path + '?' + search(query);

const ahead = new Map(); // answers to come, by key

// askAhead sends questions, each [path, query], so that the node works while draw builds the views that have them. No later view gets these answers: the user may be another by then.
export function askAhead(questions, draw) {
  if (document.visibilityState !== 'hidden') for (const question of questions) ahead.set(keyOf(...question), get(...question));
  draw();
  ahead.clear();
}

// useLive returns {data, error, again}: data is undefined until the first answer, and stays when a later one fails. A path that is null is not asked for.
export function useLive(path, query, {every = everyDefault} = {}) {
  const key = path === null ? null : keyOf(path, query);
  const [state, show] = useState({});
  const [again, askAgain] = useState(0);
  const asked = again + useStore(changes);
  const answered = useRef(0);
  const stopped = useStore(frozen);

  useLayoutEffect(() => { // not after the browser has painted: the answer is what is waited for
    if (key === null) return;
    let timer = 0, running = false;
    const over = new AbortController();
    const next = async () => {
      clearTimeout(timer);
      if (running || over.signal.aborted || document.visibilityState === 'hidden') return;
      running = true;
      const began = performance.now();
      try {
        const data = await (ahead.get(key) ?? get(path, query, over.signal));
        if (over.signal.aborted) return; // what was asked ahead comes all the same
        keep(key, data);
        show({key, data});
      } catch (error) {
        if (over.signal.aborted) return;
        show(before => ({...before, key, data: before.key === key ? before.data : latest.get(key), error}));
      } finally {
        running = false;
      }
      if (!stopped) timer = setTimeout(next, Math.max(every, share * (performance.now() - began)));
    };
    if (!stopped || !latest.has(key) || answered.current !== asked) next();
    answered.current = asked;
    const seen = () => { if (!stopped) next(); };
    document.addEventListener('visibilitychange', seen);
    return () => {
      over.abort();
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', seen);
    };
  }, [key, every, asked, stopped]);

  const current = state.key === key ? state : {data: latest.get(key)};
  return {data: current.data, error: current.error, again: () => askAgain(n => n + 1)};
}
