import { isDeepStrictEqual } from "node:util";
import { checkPositive, MAX_TIMER_MS } from "../check.js";
import { InvalidRequestError, NotFoundError, WaggleError, WaitTimeoutError } from "../errors.js";
import { ResponseTimeout } from "../timeout.js";
import type { CallOptions, Transport } from "../transport.js";
import { abortable, onAbort, sleep } from "../wait.js";
import type { AwaitedJob } from "../worker/loans.js";
import { isBlockedByCaller, lendSlot } from "../worker/waits.js";
import { pollsOf } from "./polls.js";

/** The least time from one request about a job to the next. */
export const POLL_INTERVAL_MS = 500;

/** Below the 30 s after which many proxies end a request. */
const LONG_POLL_MS = 25_000;

/** The options of a wait for a job. */
export interface WaitOptions<Progress = unknown> extends CallOptions {
  /** Ends the wait with a WaitTimeoutError, and leaves the job as it is. The default is no limit. */
  timeoutMs?: number | undefined;
  /** Called and awaited when the progress has changed, which is checked every 500 ms. Throwing ends the wait. */
  onProgress?: ((progress: Progress) => unknown) | undefined;
}

/** A job or a flow, as a Waiter sees it. */
export interface Watched<Status> {
  readonly kind: "job" | "flow";
  readonly transport: Transport;
  /** The jobs that must run for the wait to end, or undefined if they are unknown. */
  readonly awaited: readonly AwaitedJob[] | undefined;
  /** Returns the status once it is final, or after `waitMs`, which may be 0. */
  status(waitMs: number, signal: AbortSignal | undefined): Promise<Status>;
  /** Reports whether the status ends a wait. */
  isFinal(status: Status): boolean;
  /** Reports whether the error may only mean that a spool has not been replayed. */
  mayBeInSpool?(error: unknown): boolean;
}

/** One wait for the final state of a job or flow. */
export class Waiter<Status extends { state: string; progress?: Progress | undefined }, Progress> {
  readonly #api: Watched<Status>;
  readonly #options: WaitOptions<Progress>;
  readonly #ended = new AbortController();
  /** Why the last poll failed, if it did. */
  #failure: WaggleError | undefined;
  #reported: Progress | undefined;

  constructor(api: Watched<Status>, options: WaitOptions<Progress>) {
    if (options.timeoutMs !== undefined) {
      checkPositive("timeoutMs", options.timeoutMs, MAX_TIMER_MS);
    }
    if (options.onProgress !== undefined && typeof options.onProgress !== "function") {
      throw new InvalidRequestError("onProgress must be a function that takes the job's progress");
    }

    this.#api = api;
    this.#options = { ...options };
  }

  /** Polls until the state is final, the time has passed, the caller aborts or the client is closed. */
  async run(): Promise<Status> {
    const { signal, timeoutMs } = this.#options;
    const { closed } = this.#api.transport;
    signal?.throwIfAborted();

    const ignoreCaller = onAbort(signal, () => this.#ended.abort(signal?.reason));
    const ignoreClient = onAbort(closed, () => this.#ended.abort(closed.reason));
    const deadline = timeoutMs === undefined ? undefined : new ResponseTimeout(() => this.#expire(), timeoutMs);
    try {
      return await this.#wait(this.#ended.signal);
    } finally {
      ignoreCaller();
      ignoreClient();
      deadline?.clear();
    }
  }

  /** In a handler, the wait lends the handler's slot to its worker. */
  async #wait(signal: AbortSignal): Promise<Status> {
    if (isBlockedByCaller(this.#api.awaited)) {
      return this.#requireFinal(signal);
    }

    const endLoan = lendSlot(this.#api.awaited);
    try {
      return await this.#pollUntilFinal(signal);
    } finally {
      await endLoan?.(signal);
    }
  }

  async #requireFinal(signal: AbortSignal): Promise<Status> {
    const status = await this.#api.status(0, signal);
    if (!this.#api.isFinal(status)) {
      throw new InvalidRequestError(
        `the ${this.#api.kind} cannot end while this handler waits for it, because it needs the handler's key; ` +
          "give it another key, or use job.run, which releases the key",
      );
    }
    return status;
  }

  async #pollUntilFinal(signal: AbortSignal): Promise<Status> {
    for (;;) {
      const nextAt = performance.now() + POLL_INTERVAL_MS;
      const status = await this.#poll(signal);

      await abortable(this.#report(status?.progress), signal);
      if (status !== undefined && this.#api.isFinal(status)) {
        return status;
      }
      await sleep(Math.max(nextAt - performance.now(), this.#failure?.retryAfterMs ?? 0), signal);
    }
  }

  /** Returns undefined after a failure that may pass. The next poll is then short, to learn at once if it has. */
  async #poll(signal: AbortSignal): Promise<Status | undefined> {
    if (this.#api.transport.isDiverted) {
      return this.#pollSimulated(signal);
    }

    const { long, short } = pollsOf(this.#api.transport);
    const isLong = long.isFree && this.#options.onProgress === undefined && this.#failure === undefined;
    const semaphore = isLong ? long : short;

    try {
      const status = await semaphore.run(() => this.#api.status(isLong ? LONG_POLL_MS : 0, signal), signal);
      this.#failure = undefined;
      return status;
    } catch (error) {
      if (signal.aborted || !(error instanceof WaggleError) || !this.#mayPass(error)) {
        throw error;
      }
      this.#failure = error;
      return undefined;
    }
  }

  /** The testing module runs its jobs during one poll, which lasts for the whole wait on its simulated clock. */
  async #pollSimulated(signal: AbortSignal): Promise<Status> {
    const waitMs = this.#options.timeoutMs ?? Number.POSITIVE_INFINITY;
    const status = await abortable(this.#api.status(waitMs, signal), signal);

    if (!this.#api.isFinal(status)) {
      await abortable(this.#report(status.progress), signal);
      this.#expire();
      signal.throwIfAborted();
    }
    return status;
  }

  #mayPass(error: WaggleError): boolean {
    const isFromProxy = error instanceof NotFoundError && error.code === undefined;
    const mayBeInSpool = this.#api.mayBeInSpool?.(error) ?? false;
    return error.retryable || isFromProxy || error.code === "group_not_found" || mayBeInSpool;
  }

  async #report(progress: Progress | undefined): Promise<void> {
    if (progress !== undefined && !isDeepStrictEqual(progress, this.#reported)) {
      this.#reported = progress;
      await this.#options.onProgress?.(progress);
    }
  }

  #expire(): void {
    const cause = this.#failure;
    const advice = cause?.message ?? "wait again, or cancel it";
    const message = `the ${this.#api.kind} was not seen to end within ${this.#options.timeoutMs} ms: ${advice}`;
    this.#ended.abort(new WaitTimeoutError(message, { code: cause?.code, retryable: true, cause }));
  }
}
