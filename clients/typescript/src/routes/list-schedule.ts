// Says when to ask which route for the list of brokers. It is part of the state machine in table.ts.

import { LONG_AGO, NEVER, type Route } from "./route.js";

const MIN_INTERVAL_MS = 250;
const INTERVAL_MS = 5000;
const FIRST_RETRY_MS = 1000;
const MAX_RETRY_MS = 30_000;
/** When a route that leads to a proxy is asked again. */
const INDIRECT_MS = 300_000;

/** How a request for the list has ended. An `unusable` list is empty, as behind most proxies, or invalid. */
export type ListResult = "taken" | "indirect" | "unusable" | "failed";

interface Entry {
  /** The Waggle-Brokers of the route's last response, and of its last list. */
  shown: string | undefined;
  taken: string | undefined;
  askedAt: number;
  notBefore: number;
  retryMs: number;
}

/** The requests for the list, of which one runs at a time. */
export class ListSchedule {
  readonly #entries = new WeakMap<Route, Entry>();
  #askedAt = LONG_AGO;
  #isAsking = false;

  /** Notes the Waggle-Brokers of a response, and reports whether it has changed. */
  noteVersion(route: Route, version: string | undefined): boolean {
    const entry = this.#entryOf(route);
    const hasChanged = entry.shown !== version;
    entry.shown = version;
    return hasChanged;
  }

  /** Returns when one of the routes is next asked. */
  dueAt(routes: readonly Route[]): number {
    return Math.min(...routes.map((route) => this.#dueAtOf(route)));
  }

  /** Returns the route to ask now, if any: of those that are due, the one that was asked longest ago. */
  take(routes: readonly Route[], now: number): Route | undefined {
    let oldest: Route | undefined;
    for (const route of routes.filter((other) => now >= this.#dueAtOf(other))) {
      if (oldest === undefined || this.#entryOf(route).askedAt < this.#entryOf(oldest).askedAt) {
        oldest = route;
      }
    }

    if (oldest !== undefined) {
      this.#isAsking = true;
      this.#askedAt = now;
      this.#entryOf(oldest).askedAt = now;
    }
    return oldest;
  }

  /** Ends the request that `take` has begun. `version` is the Waggle-Brokers of its response. */
  finish(route: Route, result: ListResult, version: string | undefined, now: number): void {
    const entry = this.#entryOf(route);
    this.#isAsking = false;

    if (result === "taken") {
      entry.taken = version;
      entry.retryMs = FIRST_RETRY_MS;
    } else if (result === "indirect") {
      entry.notBefore = now + INDIRECT_MS;
    } else {
      const delayMs = Math.min(entry.retryMs, result === "failed" ? MAX_RETRY_MS : INDIRECT_MS);
      entry.notBefore = now + delayMs;
      entry.retryMs = 2 * delayMs;
    }
  }

  #dueAtOf(route: Route): number {
    const { shown, taken, notBefore } = this.#entryOf(route);
    if (this.#isAsking || shown === undefined) {
      return NEVER;
    }
    return Math.max(notBefore, this.#askedAt + (shown === taken ? INTERVAL_MS : MIN_INTERVAL_MS));
  }

  #entryOf(route: Route): Entry {
    let entry = this.#entries.get(route);
    if (entry === undefined) {
      entry = { shown: undefined, taken: undefined, askedAt: LONG_AGO, notBefore: LONG_AGO, retryMs: FIRST_RETRY_MS };
      this.#entries.set(route, entry);
    }
    return entry;
  }
}
