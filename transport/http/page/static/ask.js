// Questions to the management API of the node that the page came from.

import {parse, write} from './exact.js';
import {store} from './store.js';

// outage is since when the node has not answered; 0 while it does.
export const outage = store(0);

// signedOut is told where the node wants a login.
export const signedOut = store(0);

export class Failure extends Error {
  constructor(status, reason) {
    super(reason);
    this.status = status; // 0: there was no answer
  }
}

const answerBound = 8_000; // ms; a search takes five seconds at most
const changeBound = 40_000;

// path`queues/${vhost}/${queue}` is a path below /api/ with each name as one segment.
export function path(texts, ...names) {
  return texts.reduce((whole, text, i) => whole + encodeURIComponent(names[i - 1]) + text);
}

// exchange is the name of an exchange as paths have it.
export const exchangeSegment = name => name === '' ? 'amq.default' : name;

const mayBeEmpty = 'failure_is'; // those that failed without a reason

// search writes a query: values may be lists, and what is empty is left out.
export function search(query) {
  const s = new URLSearchParams();
  for (const [name, value] of Object.entries(query ?? {})) {
    for (const one of [value].flat()) {
      if (one !== undefined && one !== null && (one !== '' || name === mayBeEmpty) && one !== false) s.append(name, one);
    }
  }
  return String(s);
}

export const get = (where, query, signal) => ask('GET', where, {query, signal});

// wantFree fails where something is there already: a PUT would replace it without a word.
export async function wantFree(where) {
  try {
    await get(where);
  } catch (error) {
    if (error.status === 404) return;
    throw error;
  }
  throw new Failure(409, 'That name is taken: choose another, or change the one that is there.');
}

const dots = /\/\.\.?(\/|$)/; // browsers resolve such a segment, however it is escaped, and would ask for something else

export async function ask(method, where, {query, body, signal} = {}) {
  if (dots.test(where)) throw new Failure(400, 'A browser cannot ask for the names “.” and “..”: use the command line.');
  const asked = search(query);
  const bound = AbortSignal.timeout(method === 'GET' ? answerBound : changeBound);
  const headers = {'X-Requested-With': 'page'};
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  let answer, text;
  try {
    answer = await fetch('api/' + where + (asked && '?' + asked), {
      method, headers, body: body === undefined ? undefined : write(body), cache: 'no-store', signal: signal ? AbortSignal.any([signal, bound]) : bound,
    });
    text = await answer.text();
  } catch (error) {
    if (signal?.aborted) throw error;
    outage.value ||= Date.now();
    throw new Failure(0, method === 'GET' ? 'The node does not answer.' : 'The node did not answer: whether it was done is not known. Look before you try again.');
  }
  outage.value = 0;
  if (answer.ok) return text === '' ? null : parse(text);
  if (answer.status === 401 && reasonOf(text) === 'Login failed') signedOut.value++;
  throw new Failure(answer.status, reasonOf(text) || `${answer.status} ${answer.statusText}`);
}

function reasonOf(text) {
  try {
    const {reason} = JSON.parse(text);
    return typeof reason === 'string' ? reason : JSON.stringify(reason);
  } catch {
    return text.slice(0, 200);
  }
}
