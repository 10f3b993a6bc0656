import { setTimeout } from "node:timers/promises";
import type { StepStore } from "./store.js";

/** The longest time for which a broker holds a request. */
export const LONG_POLL_MS = 10_000;

/** Bounds the rate of requests that return early and empty. */
const MIN_POLL_MS = 50;

/** Watches a run's waits with one long poll at a time, which outlasts the steps that end meanwhile. */
export class WaitPoll {
  readonly #store: StepStore;
  #running: { subject: string; controller: AbortController; over: Promise<string[]> } | undefined;

  constructor(store: StepStore) {
    this.#store = store;
  }

  /** Resolves to those of the waits that can end, oldest first, or to none within about `ms`. */
  watch(names: readonly string[], ms: number = LONG_POLL_MS): Promise<string[]> {
    const subject = [ms, ...names].join("\n");
    if (this.#running?.subject !== subject) {
      this.stop();

      const controller = new AbortController();
      const over = this.#poll(names, Math.ceil(ms), controller.signal).finally(() => {
        if (this.#running?.over === over) {
          this.#running = undefined;
        }
      });
      over.catch(() => {}); // a failure has ended the run
      this.#running = { subject, controller, over };
    }
    return this.#running.over;
  }

  /** Ends the running request. */
  stop(): void {
    this.#running?.controller.abort();
    this.#running = undefined;
  }

  async #poll(names: readonly string[], ms: number, signal: AbortSignal): Promise<string[]> {
    const beganAt = performance.now();
    const { over } = names.length === 0 ? { over: [] } : await this.#store.watch(names, ms, signal);

    const leastMs = names.length === 0 ? ms : Math.min(ms, MIN_POLL_MS);
    if (over.length === 0) {
      await setTimeout(Math.max(beganAt + leastMs - performance.now(), 0), undefined, { signal });
    }
    return over;
  }
}
