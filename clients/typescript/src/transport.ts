// Sends requests to the brokers, on one route after another.

import { hostname } from "node:os";
import { Attempts } from "./attempt.js";
import { checkOptions, checkPositive, MAX_TIMER_MS } from "./check.js";
import {
  brokerTooOld,
  ClosedError,
  InvalidRequestError,
  UnavailableError,
  WaggleError,
  withUnknownOutcome,
} from "./errors.js";
import { combineFailures, isBrokerFailure, isMisdirected, isRouteFailure, reasonOfFailure } from "./failure.js";
import { Network } from "./http/network.js";
import { attemptWithOutcome } from "./outcome.js";
import type { Target, TransportRequest, TransportResponse } from "./request.js";
import { RouteDriver } from "./routes/driver.js";
import { configuredEndpoints, type Server } from "./routes/endpoint.js";
import type { Route } from "./routes/route.js";
import { type Token, TokenSource } from "./token.js";
import { backoffMs, sleep } from "./wait.js";
import { readJson } from "./wire.js";
import { consoleLogger, type Logger, safeLogger } from "./worker/log.js";

export { errorOfResponse, isRetryableReason } from "./refusal.js";
export { pathSegment, readJson } from "./wire.js";

const DEFAULT_URL = "http://127.0.0.1:6632";
const DEFAULT_TIMEOUT_MS = 30_000;
const DEFAULT_ROUNDS = 3;
/** A request fails instead of waiting for a longer Retry-After. */
const MAX_PAUSE_MS = 2000;
/** How many routes another thread is told of. */
const MAX_TARGETS = 6;
/** The headers of every request, and the only ones of a probe. */
const PUBLIC_HEADERS = { accept: "application/json", "user-agent": "waggle-typescript/0.8.0" };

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
   * Sends all requests, for example to set a proxy or certificates. It must honour `signal` and `redirect`.
   * Another thread cannot call it, so this client's workers renew their leases only from the event loop. It also turns
   * discovery off.
   */
  fetch?: typeof fetch | undefined;
  /** Whether the client learns of other brokers, and uses each address of a host name. The default is true. */
  discovery?: boolean | undefined;
  /** Is told when a broker becomes unavailable, and when it returns. The default writes to standard error. */
  logger?: Logger | undefined;
}

/** Responds to requests in place of the brokers. */
export type Responder = (request: TransportRequest) => TransportResponse | Promise<TransportResponse>;

/** Responds to some requests in place of the brokers, and returns undefined for the others. */
export type Interceptor = (request: TransportRequest) => TransportResponse | undefined;

/** Sends the requests of one client. */
export class Transport {
  readonly #token: TokenSource;
  readonly #tenant: string | undefined;
  readonly #network: Network;
  readonly #routes: RouteDriver;
  readonly #attempts: Attempts;
  readonly #closed = new AbortController();
  #respond: Responder | undefined;
  /** Only the last one applies. */
  #interceptors: Interceptor[] = [];
  #hasBinarySupport = false;

  constructor(options: TransportOptions) {
    const { urls = DEFAULT_URL, timeoutMs = DEFAULT_TIMEOUT_MS, discovery = true, logger = consoleLogger } = options;
    const endpoints = configuredEndpoints(typeof urls === "string" ? urls.split(",") : urls);
    if (endpoints.length === 0) {
      throw new InvalidRequestError("urls is empty; give the URL of at least one broker");
    }
    checkPositive("timeoutMs", timeoutMs, MAX_TIMER_MS);
    checkTransportOptions(options.tenant, discovery, logger);

    this.#token = new TokenSource(options.token, timeoutMs);
    this.#tenant = options.tenant;
    this.#network = new Network(options.fetch);
    this.#routes = new RouteDriver({
      endpoints,
      discovers: discovery,
      network: this.#network,
      listHeaders: (route) => this.#headers(route, {}, this.#token.current),
      probeHeaders: PUBLIC_HEADERS,
      logger: safeLogger(logger, {}),
      closed: this.closed,
    });
    this.#attempts = new Attempts({
      network: this.#network,
      routes: this.#routes,
      token: this.#token,
      headersOf: (route, request, token) => this.#headers(route, request, token),
      timeoutMs,
      closed: this.closed,
    });
  }

  /** Whether another thread can reach the brokers in the same way as this one. */
  get isDirect(): boolean {
    return this.#respond === undefined && this.#network.isOpenToThreads;
  }

  /** The host and port of the brokers, if the client has one URL. With several, a job's broker is not known. */
  get server(): Server | undefined {
    const configured = this.#routes.routes.filter((route) => route.endpoint.kind === "configured");
    return configured.length === 1 && !this.isDiverted ? configured[0]?.endpoint.server : undefined;
  }

  /** How long a request to the most distant broker may take on a new connection. */
  get newConnectionMs(): number {
    return this.#attempts.newConnectionMs;
  }

  /** A text that changes with the routes that are up, and so with the result of `targets`. */
  get routesInUse(): string {
    const up = this.#routes.routes.filter((route) => route.isUp(performance.now()));
    return up.map((route) => `${route.endpoint.url} ${route.brokerId} ${route.addresses.length}`).join();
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
    if (this.isDirect) {
      this.#token.refreshIfAging();
      this.#routes.keepAddresses();
    }
  }

  /** Returns where another thread can send the request, in order of preference. A closed client has no targets. */
  targets(request: TransportRequest): Target[] {
    const routes = this.closed.aborted || !this.isDirect ? [] : this.#routes.rank(request);
    return routes.slice(0, MAX_TARGETS).map((route) => this.#attempts.describe(route, request, this.#token.current));
  }

  /** Refuses further requests, and ends the long polls and the background work. Other running requests continue. */
  close(): void {
    this.#closed.abort(new ClosedError("the client is closed; create a new one"));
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

  /** Takes down the route of a response that has shown its broker or proxy to be of no use. */
  reportFailure(url: string, reason: string): void {
    const route = this.#routes.routes.find(({ endpoint }) => endpoint.url === url);
    if (route !== undefined) {
      this.#routes.noteFailure(route, reason, true);
    }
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
    return this.#send(request);
  }

  async #send(request: TransportRequest): Promise<TransportResponse> {
    const failures = new Map<string, WaggleError>();
    let repeated = false;

    for (let round = 0; ; round++) {
      const tried = new Set<Route>();
      for (let route = this.#next(request, tried); route !== undefined; route = this.#next(request, tried)) {
        request.lastAttempt?.throwIfAborted();
        tried.add(route);
        try {
          const response = await this.#attempt(route, request);
          return repeated ? { ...response, repeated } : response;
        } catch (error) {
          if (!(error instanceof WaggleError) || request.signal?.aborted) {
            throw error;
          }
          repeated ||= error.outcomeUnknown;

          const mayGoOn = isBrokerFailure(error) || (route.isLearned && isMisdirected(error));
          if (!mayGoOn || (repeated && !request.repeatable)) {
            throw repeated ? withUnknownOutcome(error) : error;
          }
          failures.set(route.endpoint.url, error);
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

  /** Returns the best route that the request has not tried in this round. It may have come up only just now. */
  #next(request: TransportRequest, tried: ReadonlySet<Route>): Route | undefined {
    return this.#routes.rank(request).find((route) => !tried.has(route));
  }

  #attempt(route: Route, request: TransportRequest): Promise<TransportResponse> {
    const attempt = async (sent: TransportRequest): Promise<TransportResponse> => {
      try {
        return await this.#attempts.make(route, sent);
      } catch (error) {
        if (isRouteFailure(error) && !request.signal?.aborted) {
          this.#routes.noteFailure(route, reasonOfFailure(error), error.status !== undefined);
        }
        throw error;
      }
    };

    if (request.hasOutcome) {
      return attemptWithOutcome(request, { attempt, ask: (question) => this.#send(question) });
    }
    return attempt(request);
  }

  #headers(route: Route, request: Pick<TransportRequest, "body" | "headers">, token: string): Record<string, string> {
    const { basicCredentials } = route.endpoint;
    const headers: Record<string, string> = { "waggle-worker": processName(), ...PUBLIC_HEADERS };
    if (request.body !== undefined) {
      headers["content-type"] = "application/json";
    }
    if (token) {
      headers.authorization = `Bearer ${token}`;
    } else if (basicCredentials) {
      headers.authorization = `Basic ${basicCredentials}`;
    }
    if (this.#tenant !== undefined) {
      headers["x-queen-tenant"] = this.#tenant;
    }
    if (route.brokerId !== undefined) {
      headers["waggle-peer-receiver"] = route.brokerId;
    }

    for (const [name, value] of Object.entries(request.headers ?? {})) {
      headers[name.toLowerCase()] = value;
    }
    return headers;
  }
}

function checkTransportOptions(tenant: string | undefined, discovery: boolean, logger: Logger): void {
  if (tenant !== undefined && !/^[!-~]+$/.test(tenant)) {
    throw new InvalidRequestError("tenant must be a UUID; leave it out for the default tenant");
  }
  if (typeof discovery !== "boolean") {
    throw new InvalidRequestError("discovery must be true or false");
  }
  if (typeof logger?.warn !== "function" || typeof logger.error !== "function") {
    throw new InvalidRequestError("logger needs warn and error methods");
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
