// The horizon is how much work is fetched before slots are free for it. It covers a few pops, within these bounds.
const MIN_HORIZON_MS = 50;
const MAX_HORIZON_MS = 250;
const POPS_PER_HORIZON = 4;

const MAX_PREFETCH = 2000;
/** Limits the estimates, so that a few fast calls cannot cause a large prefetch. */
const PREFETCH_PER_CALL = 8;

/** About how many handler calls the mean covers. */
const WINDOW = 256;

/** Estimates how many jobs the handlers will get through soon. Without observations, it allows no prefetch. */
export class Pace {
  readonly #maxPrefetch: number;
  #calls = 0;
  #callMs = 0;
  #popMs = 0;

  constructor(prefetches = true) {
    this.#maxPrefetch = prefetches ? MAX_PREFETCH : 0;
  }

  /** Records the duration of a handler call. */
  observeCall(tookMs: number): void {
    this.#calls = Math.min(this.#calls + 1, MAX_PREFETCH);
    this.#callMs += (tookMs - this.#callMs) / Math.min(this.#calls, WINDOW);
  }

  /** Records the duration of a pop that did not wait. */
  observePop(tookMs: number): void {
    this.#popMs += (Math.min(tookMs, MAX_HORIZON_MS) - this.#popMs) / 4;
  }

  /** Discards the handler calls observed so far. */
  reset(): void {
    this.#calls = 0;
    this.#callMs = 0;
  }

  /** Returns how many calls the slots will finish within the horizon. */
  prefetch(slots: number): number {
    const horizonMs = Math.min(Math.max(POPS_PER_HORIZON * this.#popMs, MIN_HORIZON_MS), MAX_HORIZON_MS);
    const expected = (slots * horizonMs) / Math.max(this.#callMs, 0.001);
    return Math.floor(Math.min(expected, PREFETCH_PER_CALL * this.#calls, this.#maxPrefetch));
  }
}
