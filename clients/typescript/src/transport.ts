// Sends requests to the brokers, with failover, timeouts and token refresh.

import { hostname } from "node:os";
import { type Broker, brokersOf, rankBrokers, type Server } from "./brokers.js";
import { noStore } from "./cache.js";
import { checkOptions, checkPositive, MAX_TIMER_MS } from "./check.js";
import {
  brokerTooOld,
  ClosedError,
  InvalidRequestError,
  TooLargeError,
  UnavailableError,
  WaggleError,
  withUnknownOutcome,
} from "./errors.js";
import { combineFailures, errorOfAttempt, isBrokerFailure, isClientSide } from "./failure.js";
import { parseJson } from "./json.js";
import { watchLiveness } from "./liveness.js";
import { LongPoll, type Send } from "./long-poll.js";
import { errorOfResponse, isUnreadableReason } from "./refusal.js";
import type { Target, TransportRequest, TransportResponse } from "./request.js";
import { ResponseTimeout } from "./timeout.js";
import { type Token, TokenSource } from "./token.js";
import { backoffMs, onAbort, sleep } from "./wait.js";

export { errorOfResponse, isRetryableReason } from "./refusal.js";

const DEFAULT_URL = "http://127.0.0.1:6632";
const DEFAULT_TIMEOUT_MS = 30_000;
const DEFAULT_ROUNDS = 3;
/** A request fails instead of waiting for a longer Retry-After. */
const MAX_PAUSE_MS = 2000;
/** Brokers keep their responses well below this size. */
const MAX_RESPONSE_BYTES = 256 << 20;
const MAX_ERROR_BYTES = 4 << 20;
const LIVENESS_INTERVAL_MS = 3000;
const LIVENESS_TIMEOUT_MS = 1000;

/** The options of every call. */
export interface CallOptions {
  /**
   * Ends the call with the signal's reason. If a send or an unrepeatable write may have been applied, the error is
   * instead a WaggleError with the code `aborted` and `outcomeUnknown`. The default is none.
   */
  signal?: AbortSignal | undefined;
}

/** Checks the options of a call that takes only a signal, and returns that. */
export function signalOf(options: CallOptions): AbortSignal | undefined {
  checkOptions(options, { signal: true });
  return options.signal;
}

/** How a client reaches the brokers. */
export interface TransportOptions {
  /** The brokers' base URLs, which may have a path prefix. The default is `http://127.0.0.1:6632`. */
  urls?: string | readonly string[] | undefined;
  /**
   * A bearer token, or a function that returns one. The function is called before the first request and after a 401,
   * at most four times a second. A worker also calls it halfway to the expiry of a JWT. The default is no token.
   */
  token?: Token | undefined;
  /** The tenant's UUID, for brokers with tenancy on. The default is none. */
  tenant?: string | undefined;
  /** The time limit of one attempt at one broker, including reading the response. The default is 30,000. */
  timeoutMs?: number | undefined;
  /**
   * Replaces the global fetch, for example to set a proxy or certificates. It must honour `signal` and `redirect`.
   * Another thread cannot call it, so this client's workers renew their leases only from the event loop.
   */
  fetch?: typeof fetch | undefined;
}

/** Responds to requests in place of the brokers. */
export type Responder = (request: TransportRequest) => TransportResponse | Promise<TransportResponse>;

/** Responds to some requests in place of the brokers, and returns undefined for the others. */
export type Interceptor = (request: TransportRequest) => TransportResponse | undefined;

/** Sends the requests of one client. */
export class Transport {
  readonly #brokers: Broker[];
  readonly #token: TokenSource;
  readonly #tenant: string | undefined;
  readonly #timeoutMs: number;
  readonly #fetch: typeof fetch | undefined;
  #livenessChecks = new AbortController();
  readonly #closed = new AbortController();
  #respond: Responder | undefined;
  /** Only the last one applies. */
  #interceptors: Interceptor[] = [];
  #hasBinarySupport = false;

  constructor(options: TransportOptions) {
    const { urls = DEFAULT_URL, timeoutMs = DEFAULT_TIMEOUT_MS, tenant } = options;
    this.#brokers = brokersOf(typeof urls === "string" ? urls.split(",") : urls);

    if (this.#brokers.length === 0) {
      throw new InvalidRequestError("urls is empty; give the URL of at least one broker");
    }
    checkPositive("timeoutMs", timeoutMs, MAX_TIMER_MS);
    if (tenant !== undefined && !/^[!-~]+$/.test(tenant)) {
      throw new InvalidRequestError("tenant must be a UUID; leave it out for the default tenant");
    }

    this.#token = new TokenSource(options.token, timeoutMs);
    this.#tenant = tenant;
    this.#timeoutMs = timeoutMs;
    this.#fetch = options.fetch;
  }

  /** Whether requests go to the brokers through the global fetch. */
  get isDirect(): boolean {
    return this.#fetch === undefined && this.#respond === undefined;
  }

  /** The host and port of the brokers, if the client has one URL. With several, a job's broker is not known. */
  get server(): Server | undefined {
    const isKnown = this.#brokers.length === 1 && !this.isDiverted;
    return isKnown ? this.#brokers[0]?.server : undefined;
  }

  /** How long a request to the most distant broker may take on a new connection. */
  get newConnectionMs(): number {
    return Math.max(...this.#brokers.map((broker) => broker.newConnectionMs));
  }

  /** Whether `divert` has been called. */
  get isDiverted(): boolean {
    return this.#respond !== undefined;
  }

  /** Aborted with a ClosedError by `close`. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Has a function respond to all requests, in place of the brokers. */
  divert(respond: Responder): void {
    this.#respond = respond;
  }

  /** Offers all requests to the interceptor first, until the returned function is called. */
  intercept(interceptor: Interceptor): () => void {
    this.#interceptors.push(interceptor);
    return () => {
      this.#interceptors = this.#interceptors.filter((other) => other !== interceptor);
    };
  }

  /** Keeps the token and the addresses of `targets` fresh, in the background. Another thread could not. */
  refreshTargets(): void {
    if (!this.isDirect) {
      return;
    }

    this.#token.refreshIfAging();
    for (const broker of this.#brokers) {
      broker.resolve();
    }
  }

  /** Returns where another thread can send the request, in order of preference. A closed client has no targets. */
  targets(request: TransportRequest): Target[] {
    const brokers = this.closed.aborted ? [] : rankBrokers(this.#brokers, request.affinity, undefined);
    return brokers.map((broker) => this.#target(broker, request, this.#token.current));
  }

  #target(broker: Broker, request: TransportRequest, token: string): Target {
    const headers = this.#headers(broker, request, token);
    return { url: broker.address + request.path, headers, addresses: broker.addresses };
  }

  /** Refuses further requests, and ends the long polls. Other running requests continue. */
  close(): void {
    this.#closed.abort(new ClosedError("the client is closed; create a new one"));

    // A check that has outlived its request would keep the process from exiting.
    this.#livenessChecks.abort();
    this.#livenessChecks = new AbortController();
  }

  /**
   * Throws unless every broker can store a binary payload, because one before 0.4.0 would store `{}` in a transaction.
   * It asks with an empty push, until a broker has confirmed it once.
   */
  async requireBinarySupport(signal: AbortSignal | undefined): Promise<void> {
    if (this.#hasBinarySupport) {
      return;
    }

    let response: TransportResponse;
    try {
      const emptyPush = { method: "POST", path: "/api/v1/push", body: '{"items":[]}' };
      response = await this.request({ ...emptyPush, signal, repeatable: true, messageRoute: true });
      readJson(response, Array.isArray);
    } catch (error) {
      if (error instanceof WaggleError && error.outcomeUnknown) {
        throw new UnavailableError(`nothing was sent: ${error.message}`, { ...error, outcomeUnknown: false });
      }
      throw error;
    }

    if (response.headers.get("waggle-delayed-push") === "true") {
      this.#hasBinarySupport = true;
      return;
    }
    if (response.headers.has("waggle-compact-push")) {
      throw new UnavailableError("nothing was sent: the broker has no database, or needs `waggle migrate finalize`");
    }
    throw brokerTooOld("it cannot store binary payloads, so nothing was stored");
  }

  /** Makes requests prefer other brokers than the one with this base URL for a while. */
  passOver(url: string): void {
    this.#brokers.find((broker) => broker.url === url)?.passOver();
  }

  /** Tries one broker after another until one accepts or refuses the request. */
  async request(request: TransportRequest): Promise<TransportResponse> {
    if (this.closed.aborted) {
      throw new ClosedError("the client is closed; create a new one");
    }
    request.signal?.throwIfAborted();

    const intercepted = this.#interceptors.at(-1)?.(request);
    if (intercepted !== undefined) {
      return intercepted;
    }
    if (this.#respond !== undefined) {
      return this.#respond(request);
    }

    const target = request.path + queryString(request.query);
    const failures = new Map<string, WaggleError>();
    const brokers = this.#brokers.filter((broker) => !request.onlyPreferred || broker.url === request.preferUrl);
    let repeated = false;

    for (let round = 0; ; round++) {
      for (const broker of rankBrokers(brokers, request.affinity, request.preferUrl)) {
        request.lastAttempt?.throwIfAborted();
        try {
          const response = await this.#attemptWithToken(broker, target, request);
          broker.markUp();
          return { ...response, repeated };
        } catch (error) {
          if (!(error instanceof WaggleError) || request.signal?.aborted) {
            throw error;
          }
          repeated ||= error.outcomeUnknown;

          if (error instanceof UnavailableError && !isClientSide(error) && !isUnreadableReason(error.reason)) {
            broker.passOver();
          }
          if (!isBrokerFailure(error) || (repeated && !request.repeatable)) {
            throw repeated ? withUnknownOutcome(error) : error;
          }
          failures.set(broker.url, error);
        }
      }

      const failure = combineFailures(failures, repeated);
      const pauseMs = Math.max(backoffMs(round, 200, MAX_PAUSE_MS), failure.retryAfterMs ?? 0);
      if (round + 1 >= (request.rounds ?? DEFAULT_ROUNDS) || pauseMs > MAX_PAUSE_MS || !failure.retryable) {
        throw failure;
      }
      await sleep(pauseMs, request.signal);
    }
  }

  /** A 401 means that nothing was applied, so any request may be repeated with a new token. */
  async #attemptWithToken(broker: Broker, target: string, request: TransportRequest): Promise<TransportResponse> {
    const isLong = request.onLongPoll !== undefined;
    const attempt = (token: string): Promise<TransportResponse> =>
      isLong ? this.#longPoll(broker, target, request, token) : this.#attempt(broker, target, request, token);

    const token = this.#token.current || (await this.#token.replace("", request.signal));
    try {
      return await attempt(token);
    } catch (error) {
      if (!(error instanceof WaggleError) || error.status !== 401) {
        throw error;
      }

      const fresh = await this.#token.replace(token, request.signal);
      if (fresh === token) {
        throw error;
      }
      return attempt(fresh);
    }
  }

  /** Makes an attempt that lasts until there are messages, the worker stops, or the broker freezes. */
  async #longPoll(
    broker: Broker,
    target: string,
    request: TransportRequest,
    token: string,
  ): Promise<TransportResponse> {
    // A broker ties the poll to its token, and ends it before that expires.
    const send: Send = (other) => this.#attempt(broker, other.path, other, token);
    const poll = new LongPoll(broker.pollLimit, send);
    const releases = [
      watchLiveness(this.#fetch ?? fetch, broker.address, poll),
      onAbort(request.lastAttempt, () => void poll.end()),
      onAbort(this.closed, () => void poll.end()),
      request.onLongPoll?.(this.#target(broker, poll.endRequest, token)),
    ];
    if (request.lastAttempt?.aborted || this.closed.aborted) {
      void poll.end();
    }

    const stopWaiting = (): void => {
      poll.close();
      for (const release of releases.splice(0)) {
        release?.();
      }
    };
    const pop: TransportRequest = {
      ...request,
      headers: { ...request.headers, ...poll.headers },
      timeoutMs: (request.timeoutMs ?? this.#timeoutMs) + poll.waitMs,
      livenessIntervalMs: 0,
      onContent: () => {
        stopWaiting();
        request.onContent?.();
      },
    };

    try {
      const response = await this.#attempt(broker, target, pop, token, poll.attempt);
      return { ...response, leasedAt: poll.leasedAt(response.headers) };
    } catch (error) {
      poll.noteFailure(error);
      throw error;
    } finally {
      stopWaiting();
    }
  }

  async #attempt(
    broker: Broker,
    target: string,
    request: TransportRequest,
    token: string,
    attempt = new AbortController(),
  ): Promise<TransportResponse> {
    request.signal?.throwIfAborted();

    const stopWatching = this.#watch(broker, request, attempt);
    const sentAt = performance.now();
    let response: Response;
    let body: Uint8Array;
    try {
      response = await (this.#fetch ?? fetch)(broker.address + target, {
        method: request.method,
        headers: this.#headers(broker, request, token),
        body: request.body ?? null,
        redirect: "manual",
        signal: attempt.signal,
        ...noStore(),
      });
      broker.noteLatency(performance.now() - sentAt);
      if (response.status === 200) {
        request.onContent?.();
      }
      body = await readBody(response);
    } catch (error) {
      throw errorOfAttempt(broker, request, attempt.signal.aborted ? attempt.signal.reason : error);
    } finally {
      stopWatching();
    }

    if (!response.ok) {
      throw errorOfResponse(response.status, body, {
        method: request.method,
        messageRoute: request.messageRoute,
        refreshable: this.#token.refreshable,
        secret: token || broker.basicCredentials,
        retryAfter: response.headers.get("retry-after"),
      });
    }
    return { status: response.status, headers: response.headers, body, url: broker.url, repeated: false };
  }

  #headers(broker: Broker, request: TransportRequest, token: string): Record<string, string> {
    const headers: Record<string, string> = { accept: "application/json", "user-agent": "waggle-typescript/0.8.0" };
    headers["waggle-worker"] = processName();
    if (request.body !== undefined) {
      headers["content-type"] = "application/json";
    }
    if (token) {
      headers.authorization = `Bearer ${token}`;
    } else if (broker.basicCredentials) {
      headers.authorization = `Basic ${broker.basicCredentials}`;
    }
    if (this.#tenant !== undefined) {
      headers["x-queen-tenant"] = this.#tenant;
    }

    for (const [name, value] of Object.entries(request.headers ?? {})) {
      headers[name.toLowerCase()] = value;
    }
    return headers;
  }

  /**
   * Aborts the attempt when the caller does, when it times out, or when the broker is frozen: it accepts connections
   * and never responds. A broker that is only slow is waited for. Returns a function that ends the watch.
   */
  #watch(broker: Broker, request: TransportRequest, attempt: AbortController): () => void {
    const timeoutMs = Math.min(request.timeoutMs ?? this.#timeoutMs, MAX_TIMER_MS);
    const expire = (): void => attempt.abort(new Error(`no response within ${timeoutMs} ms`));
    const timeout = new ResponseTimeout(expire, timeoutMs);
    const hasAlternative = this.#brokers.length > 1;

    const checkLiveness = async (): Promise<void> => {
      if (!(await this.#isAlive(broker))) {
        attempt.abort(new Error("the broker does not respond, even to liveness checks"));
      }
    };
    const intervalMs = request.livenessIntervalMs ?? LIVENESS_INTERVAL_MS;
    const liveness = hasAlternative && intervalMs > 0 ? setInterval(checkLiveness, intervalMs) : undefined;

    const stopListening = onAbort(request.signal, () => {
      attempt.abort(request.signal?.reason);

      // A caller with a short deadline would otherwise meet the same frozen broker every time.
      if (hasAlternative && request.signal?.reason?.name === "TimeoutError") {
        void checkLiveness();
      }
    });

    return () => {
      timeout.clear();
      clearInterval(liveness);
      stopListening();
    };
  }

  #isAlive(broker: Broker): Promise<boolean> {
    broker.livenessCheck ??= this.#checkLiveness(broker).finally(() => {
      broker.livenessCheck = undefined;
    });
    return broker.livenessCheck;
  }

  /** Asks twice, because a healthy broker may pause for a second. Any status below 500 counts, even a proxy's 404. */
  async #checkLiveness(broker: Broker): Promise<boolean> {
    const { signal } = this.#livenessChecks;
    const request = { method: "GET", path: "/health/live", repeatable: true, timeoutMs: LIVENESS_TIMEOUT_MS, signal };

    for (let tries = 0; tries < 2; tries++) {
      try {
        await this.#attempt(broker, request.path, request, this.#token.current);
        return true;
      } catch (error) {
        if (signal.aborted || (error instanceof WaggleError && error.status !== undefined && error.status < 500)) {
          return true;
        }
      }
    }

    broker.passOver();
    return false;
  }
}

async function readBody(response: Response): Promise<Uint8Array> {
  const limit = response.ok ? MAX_RESPONSE_BYTES : MAX_ERROR_BYTES;
  const chunks: Uint8Array[] = [];
  let size = 0;

  // Leaving the loop cancels the stream, which closes the connection.
  for await (const chunk of response.body ?? []) {
    size += chunk.length;
    if (size > limit && response.ok) {
      throw new TooLargeError(`the response exceeds ${limit} bytes; check the URL and any proxy`);
    }
    if (size > limit) {
      break;
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Parses a JSON response. A body that fails the check is a proxy's, so the request's outcome is unknown. */
export function readJson<T>(response: TransportResponse, isValid: (body: T) => boolean): T {
  try {
    const body = parseJson(new TextDecoder().decode(response.body)) as T;
    if (isValid(body)) {
      return body;
    }
  } catch {
    // A body that cannot be parsed or checked is reported like any other unexpected one.
  }

  const message = `${response.url} sent an unexpected response; check the URL and any proxy`;
  throw withUnknownOutcome(new UnavailableError(message, { status: response.status }));
}

function queryString(query: TransportRequest["query"]): string {
  const encoded: string[] = [];
  for (const [name, value] of Object.entries(query ?? {})) {
    for (const item of Array.isArray(value) ? value : [value]) {
      if (item !== undefined) {
        encoded.push(`${percentEncode(name)}=${percentEncode(String(item))}`);
      }
    }
  }
  return encoded.length === 0 ? "" : `?${encoded.join("&")}`;
}

/** Escapes a name for use as one segment of a path. */
export function pathSegment(name: string): string {
  // fetch resolves dot segments even if they are percent-encoded, so the request would reach another route.
  if (typeof name !== "string" || name === "" || name === "." || name === "..") {
    throw new InvalidRequestError('a name in a URL must be a string other than "", "." and ".."; use another name');
  }
  return percentEncode(name);
}

function percentEncode(text: string): string {
  try {
    return encodeURIComponent(text);
  } catch {
    throw new InvalidRequestError("a name has half of a surrogate pair; use well-formed Unicode");
  }
}

const transports = new WeakMap<object, Transport>();

/** Creates the transport of a client. It is kept here so that it is not part of the client's public type. */
export function attachTransport(client: object, options: TransportOptions): Transport {
  const transport = new Transport(options);
  transports.set(client, transport);
  return transport;
}

/** Returns the transport of a Client. */
export function transportOf(client: object): Transport {
  const transport = transports.get(client);
  if (transport === undefined) {
    throw new InvalidRequestError("expected a waggle Client; create one with new Client({ urls })");
  }
  return transport;
}

let cachedProcessName: string | undefined;

/** Tells this process from the other workers of a group on the dashboard. */
function processName(): string {
  try {
    cachedProcessName ??= `${encodeURIComponent(hostname())}:${process.pid}`;
  } catch {
    cachedProcessName = `:${process.pid}`; // a sandbox may hide the host's name
  }
  return cachedProcessName;
}
