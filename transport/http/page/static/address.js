// The address says what is shown, filters included: it can be sent to others. It is all behind the "#", which browsers do not send: no log of a server has it.

import {search} from './ask.js';
import {store} from './store.js';

// here is {steps: ['queues', '/', 'emails'], query: URLSearchParams, text}.
export const here = store(read());

addEventListener('hashchange', () => { here.value = read(); });

function read() {
  const text = location.hash.replace(/^#\/?/, '');
  const [where, query] = cut(text, '?');
  return {steps: where.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query), text};
}

function cut(text, at) {
  const i = text.indexOf(at);
  return i < 0 ? [text, ''] : [text.slice(0, i), text.slice(i + 1)];
}

function decode(step) {
  try {
    return decodeURIComponent(step);
  } catch {
    return step;
  }
}

// delayedIn and the name of an exchange stand for a queue where the messages are meant that wait in it. They are shown with the exchange.
export const delayedIn = 'amq.delayed:';

// to is the address of a place: to(['queues', '/', 'emails'], {state: 'ready'}).
export function to(steps, query) {
  if (steps.length === 3 && steps[0] === 'queues' && steps[2].startsWith(delayedIn)) steps = ['exchanges', steps[1], steps[2].slice(delayedIn.length)];
  const asked = search(query);
  return '#/' + steps.map(encodeURIComponent).join('/') + (asked && '?' + asked);
}

// go shows another place.
export function go(steps, query) { location.hash = to(steps, query); }

// refine changes parts of the present query; what is undefined or empty goes. It makes no new entry in the history, so that "back" leaves the place.
export function refine(changes) {
  const query = {};
  for (const name of here.value.query.keys()) query[name] = here.value.query.getAll(name);
  history.replaceState(null, '', to(here.value.steps, {...query, ...changes}));
  here.value = read();
}
