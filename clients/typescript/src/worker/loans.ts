import { abortable } from "../wait.js";
import type { Job } from "./job.js";
import type { Settings } from "./options.js";

/** How many handlers of one queue may wait without a slot, unless its concurrency is higher. */
const MAX_LOANS = 1000;

/** The share of `maxBytes` that their jobs may hold. The rest is for the jobs that they wait for. */
const MAX_BYTES_SHARE = 0.75;

/** A job that a wait needs, as far as its handle knows. */
export interface AwaitedJob {
  readonly queue: string;
  readonly group: string;
  readonly id?: string | undefined;
  readonly key?: string | undefined;
}

/** The handler slots of a worker, as far as loans need them. */
interface Slots {
  /** Reports whether the worker consumes the queue in this group. */
  serves(queue: string, group: string): boolean;
  /** Puts the free slots to use. */
  advance(): void;
}

/** The slots that the waiting handlers of one queue have lent to their worker. */
export class Loans {
  readonly #settings: Settings;
  readonly #slots: Slots;
  readonly #lenders = new Set<Job>();
  /** The lenders whose waits have ended, in that order. Each function lets one of them go on. */
  readonly #returning = new Map<Job, () => void>();
  #bytes = 0;

  constructor(settings: Settings, slots: Slots) {
    this.#settings = settings;
    this.#slots = slots;
  }

  /** The number of handlers without a slot. */
  get size(): number {
    return this.#lenders.size;
  }

  /** Reports whether this worker could be the one to run any of the jobs, which are undefined if they are unknown. */
  mayBeNeededBy(jobs: readonly AwaitedJob[] | undefined): boolean {
    return jobs === undefined || jobs.some(({ queue, group }) => this.#slots.serves(queue, group));
  }

  /** Frees the slot of a job's handler, unless a limit forbids that, and reports whether the slot is free. */
  begin(job: Job): boolean {
    if (this.#lenders.has(job)) {
      this.#resume(job); // the handler waits again, so its earlier wait need not be held back
      return true;
    }

    const { concurrency, maxBytes } = this.#settings;
    const isTooLarge = this.size > 0 && this.#bytes + job.bytes.length > maxBytes * MAX_BYTES_SHARE;
    if (isTooLarge || this.size >= Math.max(MAX_LOANS, concurrency)) {
      return false;
    }

    this.#lenders.add(job);
    this.#bytes += job.bytes.length;
    this.#slots.advance();
    return true;
  }

  /** Resolves when the handler has a slot again. Once either signal is aborted, it takes one even if none is free. */
  async takeBack(job: Job, signal: AbortSignal): Promise<void> {
    if (!this.#lenders.has(job)) {
      return;
    }

    const resumed = new Promise<void>((resume) => this.#returning.set(job, resume));
    this.#slots.advance();
    await abortable(abortable(resumed, job.signal), signal).catch(() => this.end(job));
  }

  /** Gives a free slot to the handler that has waited longest for one, and reports whether there was such a handler. */
  returnSlot(): boolean {
    const [job] = this.#returning.keys();
    if (job !== undefined) {
      this.end(job);
    }
    return job !== undefined;
  }

  /** Ends a job's loan at once, if it has one. */
  end(job: Job): void {
    if (this.#lenders.delete(job)) {
      this.#bytes -= job.bytes.length;
      this.#resume(job);
    }
  }

  #resume(job: Job): void {
    this.#returning.get(job)?.();
    this.#returning.delete(job);
  }
}
