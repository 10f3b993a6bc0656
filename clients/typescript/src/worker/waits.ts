// Lets a handler that waits for a job or flow lend its slot, which that job may need.
//
// An AsyncLocalStorage slows down every promise of the process, and most plain workers never wait. Their handlers are
// therefore watched only after the process's first wait. A wait of unknown origin may belong to a handler that started
// before that, so it lends such a handler's slot, but only if the worker could run the job and a second has passed.

import { AsyncLocalStorage } from "node:async_hooks";
import { InvalidRequestError } from "../errors.js";
import { isSettled } from "../settlement.js";
import type { Job } from "./job.js";
import type { AwaitedJob, Loans } from "./loans.js";

const UNWATCHED_DELAY_MS = 1000;

/** Ends a wait's loan, and resolves when the handler has a slot again. After the signal, it takes one at once. */
export type EndLoan = (signal: AbortSignal) => Promise<void>;

const handlers = new AsyncLocalStorage<RunningHandler>();
const unwatched = new Set<RunningHandler>();
let hasWaited = false;

/** One call of a handler, as its waits see it. */
export class RunningHandler {
  readonly #job: Job;
  readonly #holdsKey: boolean;
  readonly #loans: Loans | undefined;
  #waits = 0;
  #hasEnded = false;

  /** The testing module has no slots, and so no loans. */
  constructor(job: Job, holdsKey: boolean, loans: Loans | undefined) {
    this.#job = job;
    this.#holdsKey = holdsKey;
    this.#loans = loans;
  }

  /** Runs the handler. An eager watch is for tasks, which use an AsyncLocalStorage anyway. */
  run<T>(handler: () => T, isEager: boolean): T {
    if (isEager || hasWaited) {
      return handlers.run(this, handler);
    }
    unwatched.add(this);
    return handler();
  }

  /** Notes that the handler has returned. A wait that it leaves behind has no slot to lend. */
  end(): void {
    this.#hasEnded = true;
    unwatched.delete(this);
    this.#loans?.end(this.#job);
  }

  /** Reports whether one of the jobs cannot start while this handler runs. */
  blocks(jobs: readonly AwaitedJob[]): boolean {
    const { queue, group, key } = this.#job;
    if (this.#hasEnded || !this.#holdsKey || !key || isSettled(this.#job)) {
      return false;
    }
    return jobs.some((job) => job.queue === queue && job.group === group && job.key === key);
  }

  /** Reports whether the handler has its slot, and might be waiting for other jobs of its own worker. */
  mayAwait(jobs: readonly AwaitedJob[] | undefined): boolean {
    const isOwnJob = jobs?.some(({ id }) => id === this.#job.id);
    return this.#waits === 0 && !isOwnJob && this.#loans?.mayBeNeededBy(jobs) === true;
  }

  /** Lends the slot until the last of the handler's concurrent waits has ended. */
  lend(jobs: readonly AwaitedJob[] | undefined): EndLoan | undefined {
    const loans = this.#loans;
    if (this.#hasEnded || loans === undefined) {
      return undefined;
    }

    // Beyond the limit, the handler keeps its slot. That is safe only if other workers run the jobs.
    if (!loans.begin(this.#job) && loans.mayBeNeededBy(jobs)) {
      throw new InvalidRequestError(
        "too many handlers of this worker wait for jobs that it may have to run; use job.run or a flow, which wait " +
          "without a worker",
      );
    }

    this.#waits++;
    return async (signal) => {
      this.#waits--;
      if (this.#waits === 0) {
        await loans.takeBack(this.#job, signal);
      }
    };
  }
}

/** Reports whether the calling handler holds the key of one of the jobs. */
export function isBlockedByCaller(jobs: readonly AwaitedJob[] | undefined): boolean {
  return jobs !== undefined && handlers.getStore()?.blocks(jobs) === true;
}

/** Begins a wait for the jobs, which are undefined if the handle does not know them. */
export function lendSlot(jobs: readonly AwaitedJob[] | undefined): EndLoan | undefined {
  hasWaited = true;

  const handler = handlers.getStore();
  if (handler !== undefined) {
    return handler.lend(jobs);
  }
  return unwatched.size > 0 ? lendUnwatchedSlot(jobs) : undefined;
}

/** The wait may not be a handler's, so it neither fails nor waits for a slot. */
function lendUnwatchedSlot(jobs: readonly AwaitedJob[] | undefined): EndLoan {
  let endLoan: EndLoan | undefined;
  const timer = setTimeout(() => {
    try {
      endLoan = [...unwatched].find((handler) => handler.mayAwait(jobs))?.lend(jobs);
    } catch {
      // The worker has no loan left.
    }
  }, UNWATCHED_DELAY_MS);

  return async () => {
    clearTimeout(timer);
    await endLoan?.(AbortSignal.abort());
  };
}
