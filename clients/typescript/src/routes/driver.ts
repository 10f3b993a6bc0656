// Does what the route table says: it owns the timer, and sends the probes and the requests for the list.
//
// None of this keeps the process alive, fails a call of the application, or outlives the client.
import { AsyncLocalStorage } from "node:async_hooks";
import dns from "node:dns";
import { isUnreachable } from "../failure.js";
import type { Connection, HttpRequest, HttpResponse, ResponseHeaders } from "../http/exchange.js";
import type { Network } from "../http/network.js";
import type { IpAddress } from "../request.js";
import { ResponseTimeout } from "../timeout.js";
import { abortable, onAbort } from "../wait.js";
import type { Logger } from "../worker/log.js";
import type { Endpoint } from "./endpoint.js";
import { isDirect, MAX_LIST_BYTES, nameToResolve, parseList } from "./list.js";
import { type LogLine, NEVER, type Route } from "./route.js";
import type { Preference } from "./route-set.js";
import { PROBE_TIMEOUT_MS, type Waiter } from "./silence.js";
import { type Answer, type ListReply, PATIENCE_MS, type Probe, RouteTable, type Signals } from "./table.js";

/** The path of a probe. */
export const PROBE_PATH = "/health/live";

const LIST_PATH = "/api/v1/brokers";
/** A timer that fires this late was kept waiting by the event loop. */
const HELD_MS = 30;
/** A timer that is this late may never fire: a serverless runtime drops those of a request that has ended. */
const LOST_TIMER_MS = 1000;

/** Runs a function outside the context of the request that has caused it, such as a span or a page's rendering. */
const detached: (run: () => void) => void = globalThis.navigator?.userAgent?.startsWith("Node.js")
  ? AsyncLocalStorage.snapshot()
  : (run) => run();

/** What a RouteDriver needs. */
export interface DriverConfig {
  readonly endpoints: readonly Endpoint[];
  readonly discovers: boolean;
  readonly network: Network;
  /** Returns the headers of a request for the list, with the current token. */
  readonly listHeaders: (route: Route) => Record<string, string>;
  /** The headers of a probe, which has nothing private. */
  readonly probeHeaders: Readonly<Record<string, string>>;
  readonly logger: Logger;
  /** Ends all background work. */
  readonly closed: AbortSignal;
}

/** Connects the route table of one client to the clock and the network. It starts with the first call of `rank`. */
export class RouteDriver {
  readonly #config: DriverConfig;
  readonly #table: RouteTable;
  /** The timer holds only this, so that a client that is dropped without `close` can be collected. */
  readonly #self = new WeakRef(this);
  #timer: NodeJS.Timeout | undefined;
  #timerAt = NEVER;

  constructor(config: DriverConfig) {
    this.#config = config;
    this.#table = new RouteTable(config.endpoints, config.discovers);
    onAbort(config.closed, () => clearTimeout(this.#timer));
  }

  /** All routes, whatever their state. */
  get routes(): readonly Route[] {
    return this.#table.routes;
  }

  /** Whether there is a route to move to. */
  get hasSeveral(): boolean {
    return this.#table.hasSeveral;
  }

  /** Returns the routes that may get a request, best first. */
  rank(preference: Preference): Route[] {
    if (performance.now() - this.#timerAt >= LOST_TIMER_MS) {
      this.#poll();
    }

    this.#checkNetwork();
    const ranked = this.#table.rank(preference, performance.now());
    this.#schedule();
    return ranked;
  }

  /** Keeps the addresses of all host names fresh. */
  keepAddresses(): void {
    this.#table.keepAddresses();
    this.#schedule();
  }

  /**
   * Aborts an attempt if its route goes silent before the returned function is called. A patient one is not aborted in
   * its first seconds.
   */
  watch(route: Route, attempt: AbortController, isPatient: boolean): () => void {
    const now = performance.now();
    const waiter: Waiter = {
      patientUntil: isPatient ? now + PATIENCE_MS : now,
      abandon: () => attempt.abort(new Error("the broker does not respond, even to probes")),
    };
    this.#table.beginWait(route, waiter, now);
    this.#schedule();
    return () => this.#table.endWait(route, waiter);
  }

  /** Reports whether a request that is not safe to repeat must call `probeFirst`. */
  needsProbeFirst(route: Route): boolean {
    return !this.#config.closed.aborted && this.#table.needsProbeFirst(route, performance.now());
  }

  /** Probes a route for a request that waits, and reports whether it has answered. Rejects with the signal's reason. */
  async probeFirst(route: Route, signal: AbortSignal | undefined): Promise<boolean> {
    const silent = new AbortController();
    const stopWatching = this.watch(route, silent, false);
    const keepAlive = setInterval(() => {}, PROBE_TIMEOUT_MS);

    try {
      const answered = this.#probe(this.#table.beginProbe(route, performance.now()));
      const answeredInTime = abortable(answered, silent.signal).catch(() => false);
      return await abortable(answeredInTime, signal);
    } finally {
      clearInterval(keepAlive);
      stopWatching();
    }
  }

  /** Notes the beginning of a response of any status. */
  noteResponse(route: Route, headers: ResponseHeaders): void {
    this.#table.noteResponse(route, signalsOf(headers), performance.now());
    this.#schedule();
  }

  /** Takes a route down. `isResponding` says that the failure was a response. */
  noteFailure(route: Route, reason: string, isResponding: boolean): void {
    this.#table.noteFailure(route, reason, isResponding, performance.now());
    this.#poll();
  }

  /** Checks a route for silence. */
  suspect(route: Route): void {
    this.#table.suspect(route, performance.now());
    this.#schedule();
  }

  /** An application can set up a proxy at any time. */
  #checkNetwork(): void {
    if (this.#table.discovers && !this.#config.network.isPlain) {
      this.#table.stopDiscovery();
    }
  }

  #schedule(): void {
    if (this.#table.wakeAt >= this.#timerAt || this.#config.closed.aborted) {
      return;
    }

    // A timer that is due needs no replacement, and has to find out how late it is.
    const now = performance.now();
    if (this.#timerAt <= now + 1) {
      return;
    }

    const delayMs = Math.max(Math.ceil(this.#table.wakeAt - now), 1);
    clearTimeout(this.#timer);
    this.#timerAt = now + delayMs;
    detached(() => {
      this.#timer = setTimeout(RouteDriver.#wake, delayMs, this.#self);
      this.#timer.unref?.(); // other runtimes return a number
    });
  }

  static #wake(self: WeakRef<RouteDriver>): void {
    const driver = self.deref();
    if (driver !== undefined) {
      driver.#poll();
    }
  }

  #poll(): void {
    if (this.#config.closed.aborted) {
      return;
    }

    const now = performance.now();
    if (now - this.#timerAt >= HELD_MS) {
      this.#table.noteHeld(now - this.#timerAt, now);
    }
    clearTimeout(this.#timer);
    this.#timerAt = NEVER;

    this.#checkNetwork();
    const { probes, list, lookups, abandoned, lines } = this.#table.poll(now);
    this.#schedule();

    detached(() => {
      for (const line of lines) {
        this.#log(line);
      }
      for (const waiter of abandoned) {
        waiter.abandon();
      }
      for (const probe of probes) {
        void this.#probe(probe);
      }
      for (const route of lookups) {
        void this.#lookUp(route);
      }
      if (list !== undefined) {
        void this.#list(list);
      }
    });
  }

  #log({ url, reason }: LogLine): void {
    if (reason === undefined) {
      this.#config.logger.warn("broker is available again", { url });
    } else {
      this.#config.logger.warn("broker is unavailable", { url, reason });
    }
  }

  async #probe(probe: Probe): Promise<boolean> {
    const { route, member } = probe;
    const headers = { ...this.#config.probeHeaders, ...(member && { "waggle-challenge": member.challenge }) };
    const request = { target: PROBE_PATH, headers };
    const answer = await this.#send(route, request).then(answerOf, () => undefined);

    const hasAnswered = this.#table.endProbe(probe, answer, performance.now());
    this.#poll();
    return hasAnswered;
  }

  async #list(route: Route): Promise<void> {
    const reply = await this.#askForList(route).catch((error: unknown): ListReply => {
      return { kind: isUnreachable(error) ? "unreachable" : "lost" };
    });

    this.#table.endList(route, reply, performance.now());
    this.#poll();
  }

  async #askForList(route: Route): Promise<ListReply> {
    let connection: Connection | undefined;
    const { status, headers, body } = await this.#send(route, {
      target: LIST_PATH,
      headers: this.#config.listHeaders(route),
      onConnection: (used) => {
        connection = used;
      },
    });

    const signals = signalsOf(headers);
    this.#table.noteResponse(route, signals, performance.now());
    if (status !== 200) {
      return { kind: "refused" };
    }

    const list = parseList(body, route.endpoint.scheme);
    const { version } = signals;
    if (list === undefined || route.isLearned) {
      return { kind: "list", list, isDirect: false, version };
    }

    const name = nameToResolve(list, connection);
    const addresses = name === undefined ? [] : (await lookUp(name)).map(({ address }) => address);
    if (name !== undefined && addresses.length === 0) {
      return { kind: "list", list: undefined, isDirect: false, version };
    }
    return { kind: "list", list, isDirect: isDirect(list, connection, addresses), version };
  }

  async #lookUp(route: Route): Promise<void> {
    const addresses = await lookUp(route.endpoint.server.host);
    this.#table.endLookup(route, addresses, performance.now());
    this.#poll();
  }

  async #send(route: Route, request: Pick<HttpRequest, "target" | "headers" | "onConnection">): Promise<HttpResponse> {
    const attempt = new AbortController();
    const timeout = new ResponseTimeout(() => attempt.abort(), PROBE_TIMEOUT_MS).unref();
    const stopListening = onAbort(this.#config.closed, () => attempt.abort());

    try {
      const limits = { signal: attempt.signal, maxBytes: MAX_LIST_BYTES, isBackground: true };
      return await this.#config.network.exchange(route.endpoint, { method: "GET", ...request, ...limits });
    } finally {
      timeout.clear();
      stopListening();
    }
  }
}

function signalsOf(headers: ResponseHeaders): Signals {
  return {
    version: headers.get("waggle-brokers") ?? undefined,
    receiver: headers.get("waggle-peer-receiver") ?? undefined,
  };
}

/** Any status below 500 is an answer, even a proxy's 401 or 404. */
function answerOf({ status, headers }: HttpResponse): Answer | undefined {
  if (status >= 500) {
    return undefined;
  }

  return {
    ...signalsOf(headers),
    isUnready: headers.has("waggle-unready"),
    proof: headers.get("waggle-proof") ?? undefined,
    brokerId: headers.get("waggle-broker") ?? undefined,
  };
}

/** Returns no addresses after a failure, as on a runtime or under a permission model without lookups. */
function lookUp(host: string): Promise<IpAddress[]> {
  const found = new Promise<IpAddress[]>((resolve, reject) => {
    dns.lookup(host, { all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
  });
  return found.catch(() => []);
}
