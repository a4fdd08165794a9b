// This module is the client for the management API of the node that served the UI.

import {parseJSON, stringifyJSON} from './bigint_json.js';
import {store} from './store.js';

// outageSince is the time at which the node stopped responding, or 0 while it responds.
export const outageSince = store(0);

// signedOut is incremented whenever the node rejects the login.
export const signedOut = store(0);

// sessionsStarted is incremented whenever the node starts or renews a session. The rejection of an
// earlier request says nothing about that session.
export const sessionsStarted = store(0);

export class APIError extends Error {
  constructor(status, reason, retrySeconds = 0, body = '') {
    super(reason);
    this.status = status; // 0 if there was no response
    this.retrySeconds = retrySeconds; // from Retry-After
    this.body = body; // the text of the response
  }
}

// A scan of messages on the node takes at most five seconds.
const readTimeoutMs = 8_000;
const writeTimeoutMs = 40_000;

// path`queues/${vhost}/${queue}` builds a path below /api/, with each name escaped as one segment.
export function path(texts, ...names) {
  return texts.reduce((result, text, i) => result + encodeURIComponent(names[i - 1]) + text);
}

// exchangeSegment returns the name of an exchange for use in a path.
export const exchangeSegment = name => (name === '' ? 'amq.default' : name);

// allowsEmpty reports whether an empty parameter has a meaning. An empty failure_is selects the
// messages that failed without a reason, and an empty key selects those without a key.
export const allowsEmpty = name => name === 'failure_is' || name === 'key';

// encodeQuery encodes a query string. A value can be a list, and empty values are omitted.
export function encodeQuery(query) {
  const s = new URLSearchParams();
  for (const [name, value] of Object.entries(query ?? {})) {
    for (const item of [value].flat()) {
      if (
        item !== undefined &&
        item !== null &&
        (item !== '' || allowsEmpty(name)) &&
        item !== false
      )
        s.append(name, item);
    }
  }
  return String(s);
}

export const get = (url, query, signal) => request('GET', url, {query, signal});

// ensureAbsent throws if the resource exists, because a PUT would silently replace it.
export async function ensureAbsent(url) {
  try {
    await get(url);
  } catch (error) {
    if (error.status === 404) return;
    throw error;
  }
  throw new APIError(
    409,
    'That name is already in use. Choose a different name, or edit the existing entry.',
  );
}

// Browsers resolve a dot segment however it is escaped, and would request a different resource.
const dotSegment = /\/\.\.?(\/|$)/;

// request sends body as JSON, or unchanged if it is a file.
export async function request(method, url, {query, body, signal, timeoutMs} = {}) {
  if (dotSegment.test(url))
    throw new APIError(
      400,
      'Browsers cannot send the names “.” and “..” in a URL. Use the command line instead.',
    );
  const queryString = encodeQuery(query);
  const timeout = AbortSignal.timeout(timeoutMs ?? (method === 'GET' ? readTimeoutMs : writeTimeoutMs));
  const headers = {'X-Requested-With': 'page'};
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  const session = sessionsStarted.value;
  let response;
  let text;
  try {
    response = await fetch('api/' + url + (queryString && '?' + queryString), {
      method,
      headers,
      body: body === undefined || body instanceof Blob ? body : stringifyJSON(body),
      cache: 'no-store',
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    text = await response.text();
  } catch (error) {
    if (signal?.aborted) throw error;
    outageSince.value ||= Date.now();
    throw new APIError(
      0,
      method === 'GET'
        ? 'The node is not responding.'
        : 'The node did not respond. Check whether the change took effect before you try again.',
    );
  }
  outageSince.value = 0;
  if (response.ok) return text === '' ? null : parseJSON(text);
  const isRejected = response.status === 401 && reasonOf(text) === 'Login failed';
  if (isRejected && session === sessionsStarted.value) signedOut.value++;
  throw new APIError(
    response.status,
    reasonOf(text) || `${response.status} ${response.statusText}`,
    Number(response.headers.get('Retry-After')),
    text,
  );
}

function reasonOf(text) {
  try {
    const {reason} = JSON.parse(text);
    return typeof reason === 'string' ? reason : JSON.stringify(reason);
  } catch {
    return text.slice(0, 200);
  }
}
