// One attempt of a request on one route, with its time limit and its token.

import { MAX_TIMER_MS } from "./check.js";
import { UnavailableError, WaggleError, withUnknownOutcome } from "./errors.js";
import { errorOfAttempt } from "./failure.js";
import { type HttpResponse, isSuccess, type ResponseHeaders } from "./http/exchange.js";
import type { Network } from "./http/network.js";
import { watchLiveness } from "./liveness.js";
import { LongPoll, PollLimit, type Send } from "./long-poll.js";
import { errorOfResponse } from "./refusal.js";
import { isPatient, type Target, type TransportRequest, type TransportResponse } from "./request.js";
import { PROBE_PATH, type RouteDriver } from "./routes/driver.js";
import type { Route } from "./routes/route.js";
import { ResponseTimeout } from "./timeout.js";
import type { TokenSource } from "./token.js";
import { onAbort } from "./wait.js";
import { targetOf } from "./wire.js";

/** Brokers keep their responses well below this size. */
const MAX_RESPONSE_BYTES = 256 << 20;
/** One for TCP, up to two for TLS, and one for the request. */
const TLS_ROUND_TRIPS = 4;

/** What the attempts of one client share. */
export interface AttemptConfig {
  readonly network: Network;
  readonly routes: RouteDriver;
  readonly token: TokenSource;
  /** Returns the headers of a request. */
  readonly headersOf: (route: Route, request: TransportRequest, token: string) => Record<string, string>;
  /** The default time limit. */
  readonly timeoutMs: number;
  /** Ends the long polls. */
  readonly closed: AbortSignal;
}

/** Makes the attempts of one client. */
export class Attempts {
  readonly #config: AttemptConfig;
  readonly #pollLimits = new WeakMap<Route, PollLimit>();
  /** The time until the quickest response began, which stands for the round trip. */
  readonly #roundTripsMs = new WeakMap<Route, number>();

  constructor(config: AttemptConfig) {
    this.#config = config;
  }

  /** How long a request to the most distant broker may take if it needs a TLS handshake. It is 0 without TLS. */
  get newConnectionMs(): number {
    const secure = this.#config.routes.routes.filter((route) => route.endpoint.scheme === "https");
    return TLS_ROUND_TRIPS * Math.max(0, ...secure.map((route) => this.#roundTripsMs.get(route) ?? 0));
  }

  /** Returns what another thread needs to send the request on the route. */
  describe(route: Route, request: TransportRequest, token: string): Target {
    const { base, dial } = route.endpoint;
    const headers = this.#config.headersOf(route, request, token);
    const target: Target = { url: base + request.path, headers, addresses: route.addresses, dial };

    if (route.isLearned && route.member !== undefined) {
      const { challenge, proof } = route.member;
      target.probe = { url: base + PROBE_PATH, challenge, proof };
    }
    return target;
  }

  /** Makes an attempt. A 401 means that nothing was applied, so any request may be repeated with a new token. */
  async make(route: Route, request: TransportRequest): Promise<TransportResponse> {
    const token = this.#config.token.current || (await this.#config.token.replace("", request.signal));
    if (isPatient(request) && this.#config.routes.needsProbeFirst(route)) {
      await this.#probeFirst(route, request.signal);
    }

    const attempt = (used: string): Promise<TransportResponse> =>
      request.onLongPoll === undefined ? this.#send(route, request, used) : this.#longPoll(route, request, used);

    try {
      return await attempt(token);
    } catch (error) {
      if (!(error instanceof WaggleError) || error.status !== 401) {
        throw error;
      }

      const fresh = await this.#config.token.replace(token, request.signal);
      if (fresh === token) {
        throw error;
      }
      return attempt(fresh);
    }
  }

  /** Keeps a request that could not be repeated from a broker that is frozen, dead or draining. */
  async #probeFirst(route: Route, signal: AbortSignal | undefined): Promise<void> {
    const wasUp = route.state === "up";
    const hasAnswered = await this.#config.routes.probeFirst(route, signal);
    if (!hasAnswered) {
      throw new UnavailableError(`${route.endpoint.url} does not answer probes`);
    }
    if (wasUp && route.state !== "up") {
      throw new UnavailableError("the broker is not ready", { status: 503 });
    }
  }

  /** Makes an attempt that lasts until there are messages, the worker stops, or the broker freezes. */
  async #longPoll(route: Route, request: TransportRequest, token: string): Promise<TransportResponse> {
    const { closed, timeoutMs } = this.#config;

    // A broker ties the poll to its token, and ends it before that expires.
    const send: Send = (other) => this.#send(route, other, token);
    const limit = this.#pollLimits.getOrInsertComputed(route, () => new PollLimit());
    const poll = new LongPoll(limit, send);
    const releases = [
      this.#watchPoll(route, poll),
      onAbort(request.lastAttempt, () => void poll.end()),
      onAbort(closed, () => void poll.end()),
      request.onLongPoll?.(this.describe(route, poll.endRequest, token)),
    ];
    if (request.lastAttempt?.aborted || closed.aborted) {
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
      timeoutMs: (request.timeoutMs ?? timeoutMs) + poll.waitMs,
      onContent: () => {
        stopWaiting();
        request.onContent?.();
      },
    };

    try {
      const response = await this.#send(route, pop, token, poll.attempt);
      return { ...response, leasedAt: poll.leasedAt(response.headers) };
    } catch (error) {
      poll.noteFailure(error);
      throw error;
    } finally {
      stopWaiting();
    }
  }

  /** The check for silence needs another route, and cannot see a frozen broker behind a load balancer. */
  #watchPoll(route: Route, poll: LongPoll): (() => void) | undefined {
    const { network, routes } = this.#config;
    if (route.advertised !== undefined && routes.hasSeveral) {
      return undefined;
    }

    const { base, dial = "" } = route.endpoint;
    return watchLiveness(network.ownFetch ?? fetch, `${base} ${dial}`, poll);
  }

  async #send(
    route: Route,
    request: TransportRequest,
    token: string,
    attempt = new AbortController(),
  ): Promise<TransportResponse> {
    request.signal?.throwIfAborted();

    // A learned route can lose its proof while a request waits for a token, or asks for the end of its poll.
    const { endpoint } = route;
    if (route.isLearned && !route.isTrusted(performance.now())) {
      throw new UnavailableError("the broker has yet to prove itself again", { status: 421, code: "owner_moved" });
    }

    const { brokerId } = route;
    const { status, headers, body } = await this.#exchange(route, request, token, attempt);
    if (route.isLearned && status !== 421 && headers.get("waggle-peer-receiver") !== brokerId) {
      throw withUnknownOutcome(new UnavailableError(`another program has taken the address ${endpoint.url}`));
    }
    if (!isSuccess(status)) {
      throw errorOfResponse(status, body, {
        method: request.method,
        messageRoute: request.messageRoute,
        refreshable: this.#config.token.refreshable,
        secret: token || endpoint.basicCredentials,
        retryAfter: headers.get("retry-after"),
      });
    }
    return { status, headers, body, url: endpoint.url, repeated: false };
  }

  async #exchange(
    route: Route,
    request: TransportRequest,
    token: string,
    attempt: AbortController,
  ): Promise<HttpResponse> {
    const { network, routes, headersOf } = this.#config;
    const target = targetOf(request);
    const sentAt = performance.now();
    const onHead = (status: number, headers: ResponseHeaders): void => {
      const tookMs = performance.now() - sentAt;
      this.#roundTripsMs.set(route, Math.min(tookMs, this.#roundTripsMs.get(route) ?? tookMs));
      routes.noteResponse(route, headers);
      if (status === 200) {
        request.onContent?.();
      }
    };

    const stopWatching = this.#watch(route, request, attempt);
    try {
      return await network.exchange(route.endpoint, {
        method: request.method,
        target,
        headers: headersOf(route, request, token),
        body: request.body,
        signal: attempt.signal,
        maxBytes: MAX_RESPONSE_BYTES,
        onHead,
      });
    } catch (error) {
      throw errorOfAttempt(route.endpoint, request, attempt.signal.aborted ? attempt.signal.reason : error);
    } finally {
      stopWatching();
    }
  }

  /** Aborts the attempt when the caller does, when it times out, or when its route is silent. */
  #watch(route: Route, request: TransportRequest, attempt: AbortController): () => void {
    const { routes } = this.#config;
    const timeoutMs = Math.min(request.timeoutMs ?? this.#config.timeoutMs, MAX_TIMER_MS);
    const expire = (): void => attempt.abort(new Error(`no response within ${timeoutMs} ms`));
    const timeout = new ResponseTimeout(expire, timeoutMs);
    const mayStayUnknown = isPatient(request) || (!request.repeatable && route.mayBeOld);
    const stopWatchingRoute = routes.watch(route, attempt, mayStayUnknown);

    const stopListening = onAbort(request.signal, () => {
      attempt.abort(request.signal?.reason);

      // A caller with a short deadline would otherwise meet the same frozen broker every time.
      if (request.signal?.reason?.name === "TimeoutError") {
        routes.suspect(route);
      }
    });

    return () => {
      timeout.clear();
      stopWatchingRoute();
      stopListening();
    };
  }
}
