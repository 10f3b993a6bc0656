import type { WatchedPromise } from "./watched.js";

/**
 * Tells whether a call that has never been traced to the handler can have lost a race. It cannot while all outcomes go
 * to such hidden calls, as in a limiter of concurrency. It can in two cases:
 *
 * - The handler has got another outcome since the call began, and may have gone on because of that.
 * - A branch that had lost a race has got an outcome, and may have begun the call.
 */
export class Losers {
  /** The calls in progress, each with the count of outcomes at its start. */
  readonly #calls = new Map<WatchedPromise<unknown>, number>();
  /** Those of them that no other call has overtaken. */
  readonly #leading = new Set<WatchedPromise<unknown>>();
  /** Counts the outcomes of overlapping calls that the handler has awaited. */
  #outcomes = 0;
  #hasLosingBranch = false;

  /** Notes the start of a step or wait. */
  add(call: WatchedPromise<unknown>): void {
    this.#calls.set(call, this.#outcomes);
    this.#leading.add(call);
  }

  /** Notes that a call is about to get its outcome. The event loop does not turn meanwhile. */
  async noteOutcome(call: WatchedPromise<unknown>): Promise<void> {
    this.#calls.delete(call);
    const isOvertaken = !this.#leading.delete(call);
    if (!isOvertaken && this.#calls.size === 0) {
      return;
    }

    // Only a call that was seen to be awaited before an outcome can be seen to have lost after it.
    for (const other of this.#leading) {
      this.#leading.delete(other);
      await other.interest();
    }

    const interest = await call.interest();
    if (interest === "awaited") {
      this.#outcomes++;
    } else if (interest === "untraced" || (interest === "lost" && !call.isOnlyRaced)) {
      this.#hasLosingBranch = true;
    }
  }

  /** Reports whether a hidden call in progress can have lost a race. */
  mayInclude(call: WatchedPromise<unknown>): boolean {
    return this.#hasLosingBranch || this.#calls.get(call) !== this.#outcomes;
  }
}
