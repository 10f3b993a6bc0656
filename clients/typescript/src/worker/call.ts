import { isSettled, runningCommit } from "../settlement.js";
import type { DeliveredHandler, DeliveredJob } from "./job.js";
import { HandlerTimeoutError } from "./outcomes.js";

/** How long the worker waits for a handler that it has aborted, if it does not wait without limit. */
export const ABANDON_AFTER_MS = 5000;

/** How long a lost lease waits for a running commit, which may be what ended it. */
const COMMIT_WAIT_MS = 2000;

/** How a handler call ended for the worker. */
export type Ending = { kind: "returned" } | { kind: "threw"; thrown: unknown } | { kind: "abandoned" };

/** What a job's own requests can do with its lease. */
export interface LeaseAccess {
  /** Treats the job as a renewal does that finds it cancelled. */
  cancel(): void;
  /** Applies what the standby thread has learned, and an expiry whose timer is late. */
  refresh(): void;
}

/** The calls whose handlers run, by job. V8 would keep an entry that is not deleted until its next full collection. */
const calls = new WeakMap<object, Pick<Call<never>, "onLeaseLost" | "lease">>();

/** Aborts a job's handler, because one of its own requests has found that the lease no longer holds the job. */
export function loseLease(job: object, reason: Error): void {
  calls.get(job)?.onLeaseLost(reason);
}

/** Aborts a job's handler, because one of its own requests has found the job cancelled. */
export function noteCancellation(job: object): void {
  calls.get(job)?.lease?.cancel();
}

/** Aborts a job's signal now if that is overdue, as it can be after the event loop was held. */
export function refreshSignal(job: object): void {
  calls.get(job)?.lease?.refresh();
}

/** One call of a handler, with its cancellation. */
export class Call<T> {
  /** Resolves when the handler has ended or is abandoned. */
  readonly ending: Promise<Ending>;
  /** Resolves when the handler has ended. */
  readonly returned: Promise<void>;
  /** Undefined in the testing module. */
  readonly lease: LeaseAccess | undefined;
  /** Set if `handlerTimeoutMs` has passed. */
  timeout: HandlerTimeoutError | undefined;

  readonly #job: DeliveredJob<T>;
  readonly #controller: AbortController;
  readonly #hasTimeLimit: boolean;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #outcome = Promise.withResolvers<Ending>();
  #hasEnded = false;

  /** Starts the handler. The controller is that of the job's signal. */
  constructor(
    handler: DeliveredHandler<T>,
    job: DeliveredJob<T>,
    controller: AbortController,
    timeoutMs: number | undefined,
    lease?: LeaseAccess,
  ) {
    this.lease = lease;
    this.#job = job;
    this.#controller = controller;
    this.#hasTimeLimit = timeoutMs !== undefined;
    this.ending = this.#outcome.promise;

    if (timeoutMs !== undefined) {
      this.#after(timeoutMs, () => {
        this.timeout = new HandlerTimeoutError();
        this.abortAndAbandon(this.timeout);
      });
    }
    calls.set(job, this);
    this.returned = this.#run(handler);
  }

  /** Aborts the handler, unless its own transaction has acknowledged the job and so ended the lease. */
  onLeaseLost(reason: Error): void {
    const abortUnlessSettled = (): void => {
      if (this.#hasEnded || isSettled(this.#job)) {
        return;
      }
      if (this.#hasTimeLimit) {
        this.abortAndAbandon(reason);
      } else {
        this.#controller.abort(reason);
      }
    };

    const commit = runningCommit(this.#job);
    if (commit === undefined) {
      abortUnlessSettled();
      return;
    }
    void commit.then(abortUnlessSettled);
    this.#after(COMMIT_WAIT_MS, abortUnlessSettled);
  }

  /** Aborts the handler, and abandons it if it does not end soon. */
  abortAndAbandon(reason: Error): void {
    this.#after(ABANDON_AFTER_MS, () => this.#end({ kind: "abandoned" }));
    this.#controller.abort(reason);
  }

  async #run(handler: DeliveredHandler<T>): Promise<void> {
    let ending: Ending = { kind: "returned" };
    try {
      await handler(this.#job);
    } catch (thrown) {
      ending = { kind: "threw", thrown };
    }

    // A commit that the handler did not await may still acknowledge the job.
    await runningCommit(this.#job);
    calls.delete(this.#job);
    this.#end(ending);
  }

  #after(delayMs: number, callback: () => void): void {
    if (!this.#hasEnded) {
      this.#timers.push(setTimeout(callback, delayMs));
    }
  }

  #end(ending: Ending): void {
    this.#hasEnded = true;
    for (const timer of this.#timers) {
      clearTimeout(timer);
    }
    this.#outcome.resolve(ending);
  }
}
