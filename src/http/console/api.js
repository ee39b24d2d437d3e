// Every request of the console goes through here, so that every error reads the same: in the node's words.

/** Why the node did not do it. */
export class ApiError extends Error {
  constructor(code, message, status = 0) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

/** `address(['topics', name], {limit: 5})`, relative, so that the console works behind a path of a proxy. */
export function address(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== '');
  const tail = given.length ? `?${new URLSearchParams(given)}` : '';
  return `api/v1/${path.map(encodeURIComponent).join('/')}${tail}`;
}

async function ask(method, url, { body, file, signal, accept } = {}) {
  const headers = { Accept: accept ?? 'application/json' };
  if (method !== 'GET') headers['X-Ottla-Console'] = '1';
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  let response;
  try {
    response = await fetch(url, { method, headers, signal, body: file ?? (body && JSON.stringify(body)) });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new ApiError('UNREACHABLE', 'This node does not answer. It may be down or restarting.');
  }
  if (response.ok) return response;
  const refused = await response.json().catch(() => null);
  throw new ApiError(
    refused?.error?.code ?? `HTTP ${response.status}`,
    refused?.error?.message ?? refused?.message ?? `The node answered ${response.status} ${response.statusText}.`,
    response.status,
  );
}

async function answer(method, path, options) {
  const response = await ask(method, path, options);
  return response.status === 204 ? null : response.json();
}

export const get = (path, query, signal) => answer('GET', address(path, query), { signal });
export const post = (path, body, signal) => answer('POST', address(path), { body, signal });
export const patch = (path, body) => answer('PATCH', address(path), { body });
export const put = (path, body) => answer('PUT', address(path), { body });
export const remove = (path, query) => answer('DELETE', address(path, query));
export const upload = (path, query, file, signal) => answer('POST', address(path, query), { file, signal });
/** Posts to the schema registry, whose paths are Confluent's. */
export const registry = (path, query, body, signal) => answer('POST', address(path, query).replace('api/v1/', ''), { body, signal });
/** The bytes of an answer that is no JSON. */
export const content = async (path, query) =>
  new Uint8Array(await (await ask('GET', address(path, query), { accept: '*/*' })).arrayBuffer());

/**
 * Reads server-sent events until they end or `signal` is aborted: `on(name, data)` for each. Unlike
 * EventSource this tells why a node refuses, and never asks for a search again by itself.
 */
export async function stream(path, query, { signal, on, opened, silence }) {
  const watch = new AbortController();
  const stop = () => watch.abort();
  signal?.addEventListener('abort', stop);
  let patience;
  const heard = () => {
    clearTimeout(patience);
    if (silence) patience = setTimeout(stop, silence);
  };
  try {
    const response = await ask('GET', address(path, query), { signal: watch.signal, accept: 'text/event-stream' });
    opened?.();
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (;;) {
      heard();
      const { value, done } = await reader.read();
      if (done) return;
      const events = (rest + value).split(/\r?\n\r?\n/);
      rest = events.pop();
      for (const event of events) read(event, on);
    }
  } finally {
    // Whoever stops listening early gives the connection back.
    stop();
    clearTimeout(patience);
    signal?.removeEventListener('abort', stop);
  }
}

function read(event, on) {
  let name = 'message';
  const data = [];
  for (const line of event.split(/\r?\n/)) {
    if (line.startsWith('event:')) name = line.slice(6).trim();
    else if (line.startsWith('data:')) data.push(line.slice(5));
  }
  if (data.length) on(name, JSON.parse(data.join('\n')));
}
