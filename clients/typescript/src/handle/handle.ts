import { checkOptions } from "../check.js";
import type { CallOptions, Transport } from "../transport.js";
import { sleep } from "../wait.js";
import { JobApi } from "./api.js";
import { formatName, type JobName } from "./name.js";
import type { CancelState, JobStatus } from "./status.js";
import { POLL_INTERVAL_MS, Waiter, type WaitOptions, type Watched } from "./waiter.js";

/** How long status and cancel look for a job that was spooled. */
const SPOOL_WAIT_MS = 30_000;

/** The options of `JobHandle.status`, which `wait` takes too. */
export interface StatusOptions extends CallOptions {
  /** Also reads the steps and waits of a task's job. The default is false. */
  steps?: boolean | undefined;
}

/** One job of a consumer group with key or message delivery. Get one from `queue.submit` or `client.job`. */
export class JobHandle<Result = unknown, Progress = unknown> {
  /** The queue's name. */
  readonly queue: string;
  /** The consumer group. It is `__QUEUE_MODE__` for the unnamed one. */
  readonly group: string;
  readonly #api: JobApi<Result, Progress>;

  constructor(transport: Transport, name: JobName, api = new JobApi<Result, Progress>(transport, name)) {
    this.queue = name.queue;
    this.group = name.group;
    this.#api = api;
  }

  /** Returns the job's status now. Throws a NotFoundError if the job or its group does not exist. */
  async status(options: StatusOptions = {}): Promise<JobStatus<Result, Progress>> {
    checkOptions(options, { steps: true, signal: true });
    return this.#outlastSpool((signal) => this.#api.status(signal, options.steps), options);
  }

  /**
   * Keeps the job from being delivered again, and aborts its handler's signal at the next lease renewal. A delayed job
   * is cancelled for all groups. Throws a NotFoundError if the job or its group does not exist.
   */
  async cancel(options: CallOptions = {}): Promise<CancelState> {
    checkOptions(options, { signal: true });
    return this.#outlastSpool((signal) => this.#api.cancel(signal), options);
  }

  /**
   * Returns the status once its state is final, whether or not the job succeeded. It outlasts outages, and waits for a
   * group that does not exist yet. A handler that calls it lends its slot to its worker meanwhile.
   */
  async wait(options: WaitOptions<Progress> & StatusOptions = {}): Promise<JobStatus<Result, Progress>> {
    checkOptions(options, { timeoutMs: true, onProgress: true, steps: true, signal: true });
    const { steps, ...waitOptions } = options;

    const api = this.#api;
    const watched: Watched<JobStatus<Result, Progress>> = {
      kind: api.kind,
      transport: api.transport,
      awaited: api.awaited,
      status: (waitMs, signal) => api.wait(waitMs, signal, steps),
      isFinal: (status) => api.isFinal(status),
      mayBeInSpool: (error) => api.mayBeInSpool(error),
    };
    return new Waiter(watched, waitOptions).run();
  }

  /** Returns the text for `client.job`, in any language. It is neither encrypted nor signed. */
  toString(): string {
    return formatName(this.#api.name);
  }

  /** Makes JSON hold the handle as its text. */
  toJSON(): string {
    return this.toString();
  }

  async #outlastSpool<T>(request: (signal: AbortSignal | undefined) => Promise<T>, options: CallOptions): Promise<T> {
    const { signal } = options;
    const deadline = performance.now() + SPOOL_WAIT_MS;

    for (;;) {
      try {
        return await request(signal);
      } catch (error) {
        if (!this.#api.mayBeInSpool(error) || performance.now() >= deadline) {
          throw error;
        }
      }
      await sleep(POLL_INTERVAL_MS, signal);
    }
  }
}
