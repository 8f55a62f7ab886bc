import type { Problem } from './types';

/** An error that pages can show: a code, a text, and whether a retry is safe. */
export class ApiError extends Error {
  /** The effect of a second try if the first one took effect although its answer was lost. */
  retry: Retry = 'reads';
  /** The request, by whose values a form finds the field that a refusal is about. */
  sent?: RequestOptions;

  constructor(
    /** A code of the API, or one of this page: unreachable (no answer), timeout, aborted, garbled, no_name. */
    readonly code: string,
    readonly detail: string,
    readonly status = 0,
    readonly problem?: Problem,
    /** How many seconds the server asks to wait before a retry. */
    readonly retryAfter = 0,
  ) {
    super(detail);
  }
}

/** Whether a refusal says that force overrides it. */
export const offersForce = (e: unknown): boolean => e instanceof ApiError && /\bforce\b/.test(e.detail);

/** A form's own refusal of its input. It has no name, so that only its message is shown. */
export class FormError extends Error {
  override name = '';

  /** field is the API's name of the field at which the message is shown. */
  constructor(message: string, readonly field = '') {
    super(message);
  }
}

/** reads: the request changes nothing. once: two tries have one effect. twice: the second try has the same effect again. */
export type Retry = 'reads' | 'once' | 'twice';

function retryOf(p: string, o: RequestOptions): Retry {
  const method = o.method ?? 'GET';
  if (method === 'GET' || o.query?.dry_run || (method === 'POST' && (p === '/v1/search' || p.endsWith('/preview')))) return 'reads';
  return method !== 'POST' || o.key || p === '/v1/login' ? 'once' : 'twice';
}

export interface RequestOptions {
  method?: string;
  query?: Record<string, string | number | boolean | undefined | null>;
  /** Sent as JSON. A string or a Blob is sent as it is, as contentType or text/plain. */
  body?: unknown;
  contentType?: string;
  /** The revision that the object must have (If-Match). 0, the revision of an object that was never set, makes no condition. */
  revision?: number;
  /** Makes the revision 0 a condition too: the object must not exist yet. Only quotas take that. */
  exactRevision?: boolean;
  /** Only create: the request is refused if the object exists (If-None-Match). */
  create?: boolean;
  /** Idempotency key: requests with the same key take effect only once. */
  key?: string;
  /** Returns a successful answer as a Blob. */
  blob?: boolean;
  /** The request goes on if the page is closed or reloaded. */
  keepalive?: boolean;
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** When somebody last touched the page. */
let touched = Date.now();
for (const e of ['pointerdown', 'pointermove', 'keydown', 'wheel']) addEventListener(e, () => (touched = Date.now()), { passive: true, capture: true });

/** Headers that mark requests of a page that nobody uses at the moment. Such requests do not keep a session alive. */
export function attendance(): Record<string, string> {
  return Date.now() - touched > 30_000 ? { 'Palisade-Unattended': '1' } : {};
}

let onUnauthorized = (): Promise<boolean> => Promise.resolve(false);

/** Sets the function that is called when the session has ended. Its promise says whether the same user has logged in again. */
export function whenUnauthorized(f: () => Promise<boolean>): void {
  onUnauthorized = f;
}

/** Makes a path below /v1 from parts, each escaped. */
export function path(...parts: string[]): string {
  if (parts.includes('')) throw new ApiError('no_name', ''); // the form has no name yet
  return '/v1/' + parts.map(encodeURIComponent).join('/');
}

/** A random Idempotency-Key. */
export function newKey(): string {
  const b = crypto.getRandomValues(new Uint8Array(16));
  return 'web-' + Array.from(b, (x) => x.toString(16).padStart(2, '0')).join('');
}

function url(p: string, query: RequestOptions['query']): string {
  const q = new URLSearchParams();
  for (const [k, v] of Object.entries(query ?? {})) {
    if (v !== undefined && v !== null && v !== '') q.set(k, String(v));
  }
  const s = q.toString();
  return s ? `${p}?${s}` : p;
}

function headersOf(o: RequestOptions): Record<string, string> {
  const headers: Record<string, string> = { 'Palisade-CSRF': '1' };
  if (o.revision || o.exactRevision) headers['If-Match'] = `"${o.revision ?? 0}"`;
  if (o.create) headers['If-None-Match'] = '*';
  if (o.key) headers['Idempotency-Key'] = o.key;
  return headers;
}

/** Sends one request. Throws ApiError, and nothing else. Ends at the latest after timeoutMs (15 s). */
async function request<T>(p: string, o: RequestOptions = {}): Promise<T> {
  return (await answer<T>(p, o)).data;
}

/** Like request, but also returns the log index of the state that the answer is from; Infinity if the answer has none. */
export async function answer<T>(p: string, o: RequestOptions = {}): Promise<{ data: T; index: number }> {
  try {
    return await attempt<T>(p, o);
  } catch (e) {
    // A read waits for the next login, so that no error takes the place of a form. A write is never repeated without the user.
    const waits = e instanceof ApiError && e.status === 401 && e.retry === 'reads' && p !== '/v1/whoami';
    if (waits && (await onUnauthorized())) return attempt<T>(p, o);
    throw e;
  }
}

async function attempt<T>(p: string, o: RequestOptions): Promise<{ data: T; index: number }> {
  const ctl = new AbortController();
  const timer = setTimeout(() => ctl.abort('timeout'), o.timeoutMs ?? 15_000);
  const abort = () => ctl.abort('aborted');
  o.signal?.addEventListener('abort', abort);
  if (o.signal?.aborted) abort();
  try {
    const headers: Record<string, string> = { ...headersOf(o), ...attendance() };
    let body: BodyInit | undefined;
    if (o.body !== undefined) {
      if (typeof o.body === 'string' || o.body instanceof Blob) {
        body = o.body;
        headers['Content-Type'] = o.contentType ?? 'text/plain';
      } else {
        body = JSON.stringify(o.body);
        headers['Content-Type'] = o.contentType ?? 'application/json';
      }
    }
    const init: RequestInit = { method: o.method ?? 'GET', headers, signal: ctl.signal, credentials: 'same-origin', cache: 'no-store' };
    if (body !== undefined) init.body = body;
    if (o.keepalive) init.keepalive = true;
    const res = await fetch(url(p, o.query), init);
    if (o.blob && res.ok) return { data: (await res.blob()) as T, index: Infinity };
    const text = await res.text();
    const data = readAnswer<T>(p, res.status, res.headers.get('Retry-After'), text, res.headers.get('Content-Type'));
    return { data, index: Number(res.headers.get('Palisade-Index') ?? Infinity) };
  } catch (e) {
    const ended = ctl.signal.aborted ? (ctl.signal.reason === 'timeout' ? 'timeout' : 'aborted') : 'unreachable';
    const error = e instanceof ApiError ? e : new ApiError(ended, String(ctl.signal.reason ?? e));
    error.retry = retryOf(p, o);
    error.sent = o;
    throw error;
  } finally {
    clearTimeout(timer);
    o.signal?.removeEventListener('abort', abort);
  }
}

/** Returns the body of an answer, or throws it if it is a problem. */
export function readAnswer<T>(p: string, status: number, retryAfter: string | null, text: string, type: string | null): T {
  if (status >= 200 && status < 300) {
    if (status === 204 || text === '') return undefined as T;
    if (!type?.includes('json') || type.includes('jsonl')) return text as T;
    try {
      return JSON.parse(text) as T;
    } catch {
      throw new ApiError('garbled', text.slice(0, 200), status);
    }
  }
  let problem: Problem | undefined;
  try {
    problem = JSON.parse(text) as Problem;
  } catch {
    // The answer is not from the API, but for example from a proxy.
  }
  const code = problem?.code ?? 'http';
  if (status === 401 && code !== 'login_refused' && p !== '/v1/login') void onUnauthorized();
  throw new ApiError(code, problem?.detail ?? `HTTP ${status}`, status, problem, Number(retryAfter) || 0);
}

export function get<T>(p: string, query?: RequestOptions['query'], o: RequestOptions = {}): Promise<T> {
  return request<T>(p, { ...o, ...(query ? { query } : {}) });
}

export function send<T>(method: string, p: string, body?: unknown, o: RequestOptions = {}): Promise<T> {
  return request<T>(p, { timeoutMs: 30_000, ...o, method, ...(body === undefined ? {} : { body }) });
}

/** Sends a large body, by PUT if the options have no other method, and calls progress with the part that was sent (0 to 1). */
export function upload<T>(p: string, body: Blob, o: RequestOptions, progress: (share: number) => void): Promise<T> {
  const method = o.method ?? 'PUT';
  return new Promise((done, reject) => {
    const fail = (e: unknown) => {
      if (e instanceof ApiError) e.retry = retryOf(p, { ...o, method });
      reject(e);
    };
    const x = new XMLHttpRequest();
    x.open(method, url(p, o.query));
    x.timeout = o.timeoutMs ?? 300_000;
    for (const [name, value] of Object.entries(headersOf(o))) x.setRequestHeader(name, value);
    x.setRequestHeader('Content-Type', o.contentType ?? 'text/plain');
    x.upload.onprogress = (e) => e.lengthComputable && progress(e.loaded / e.total);
    x.onerror = () => fail(new ApiError('unreachable', ''));
    x.ontimeout = () => fail(new ApiError('timeout', ''));
    x.onabort = () => fail(new ApiError('aborted', ''));
    x.onload = () => {
      try {
        done(readAnswer<T>(p, x.status, x.getResponseHeader('Retry-After'), x.responseText, x.getResponseHeader('Content-Type')));
      } catch (e) {
        fail(e);
      }
    };
    o.signal?.addEventListener('abort', () => x.abort());
    x.send(body);
  });
}

/** Waits, or ends early when the signal fires. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((done) => {
    const end = () => {
      clearTimeout(t);
      signal?.removeEventListener('abort', end); // otherwise, listeners would pile up on a signal that lives as long as the page
      done();
    };
    const t = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
  });
}
