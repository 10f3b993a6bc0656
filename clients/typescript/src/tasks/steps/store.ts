import { setImmediate } from "node:timers/promises";
import {
  ConflictError,
  InvalidRequestError,
  JobCancelledError,
  LeaseLostError,
  TooLargeError,
  UnsupportedError,
  WaggleError,
} from "../../errors.js";
import { isOutcome, type WireStep } from "../../handle/step.js";
import { RawJson, stringifyJson } from "../../json.js";
import { begin, settleAsSuspended } from "../../settlement.js";
import type { Transport } from "../../transport.js";
import { loseLease, noteCancellation } from "../../worker/call.js";
import type { DeliveredJob } from "../../worker/job.js";
import { DeadLetter } from "../../worker/outcomes.js";
import { outlastOutages } from "../request.js";
import { StepApi, type StepRequest, type StoredSteps, type WaitStates } from "./api.js";
import type { Caught } from "./errors.js";
import { failureOf } from "./failures.js";
import { quote } from "./names.js";
import type { Unwinding } from "./unwinding.js";

/** How long a step may take to be stored after its job is aborted. A worker waits longer for the handler. */
const LAST_TRY_MS = 2000;

/**
 * Stores the outcomes of one run, one at a time, so that the broker lists them in the order in which the handler gets
 * them. It outlasts outages. Any other failure ends the run, because a handler must not take it for a step's error.
 */
export class StepStore {
  readonly #job: DeliveredJob;
  readonly #api: StepApi;
  readonly #unwinding: Unwinding;
  /** The waits that have begun, and whose outcome no response has had. Undefined if the brokers do not ask. */
  #pending: Set<string> | undefined;
  #lastWrite: Promise<unknown> = Promise.resolve();
  #barrier: Promise<unknown> = Promise.resolve();

  constructor(transport: Transport, job: DeliveredJob, unwinding: Unwinding) {
    this.#job = job;
    this.#api = new StepApi(transport, job);
    this.#unwinding = unwinding;
  }

  /**
   * Resolves when the errors and waits that are being stored now have their place in the order, or have failed. A step
   * that the handler chose because of that order must not begin earlier.
   */
  get barrier(): Promise<unknown> {
    return this.#barrier;
  }

  /** Returns what the job's earlier runs have stored. */
  async load(): Promise<StoredSteps> {
    const stored = await this.request(() => this.#api.load(this.#job.signal));
    if (stored.workflows) {
      this.#pending = new Set(stored.steps.filter(isPending).map(({ name }) => name));
    }
    return stored;
  }

  /** Returns once one of the waits can end, or within `waitMs`. Aborting `signal` does not end the run. */
  async watch(names: readonly string[], waitMs: number, signal = this.#job.signal): Promise<WaitStates> {
    try {
      return await outlastOutages(() => this.#api.watch(names, waitMs, signal), signal);
    } catch (error) {
      throw signal.aborted ? error : this.#unwinding.decide(this.#verdictOf(error));
    }
  }

  /** Stores a step's result, also if the run is ending, and returns what is stored under its name. */
  storeResult(step: StepRequest): Promise<WireStep> {
    return this.#enqueue(() => this.request(() => this.#recordResult(step)));
  }

  /** Stores an error, unless the run is ending. */
  storeError({ key, failure, durationMs }: Caught): Promise<void> {
    const step: StepRequest = { name: key, kind: "error", value: new RawJson(stringifyJson(failure)), durationMs };

    // The error may still be on its way to ending the handler, as when a limiter of concurrency starts its next item.
    void this.#enqueue(() => setImmediate());

    return this.exclusively(async (record) => {
      const stored = failureOf(await record(step));
      if (stored.type !== failure.type || stored.message !== failure.message) {
        const problem = `another run has stored a different error for step ${quote(key)}`;
        throw this.#unwinding.decide(new ConflictError(`${problem}; a retry will get it`));
      }
    });
  }

  /** Lets `write` store an error, a wait or a patch while nothing else is stored, unless the run is ending. */
  exclusively<T>(write: (record: (step: StepRequest) => Promise<WireStep>) => Promise<T>): Promise<T> {
    const record = (step: StepRequest): Promise<WireStep> => {
      this.#unwinding.throwIfInterrupted();
      return this.request(() => this.#record(step));
    };

    const writing = this.#enqueue(() => write(record));
    this.#barrier = this.#lastWrite;
    return writing;
  }

  /** Stores that a step is undone. After the last one, the job has ended and needs no ack. */
  storeUndo(name: string, durationMs: number, isLast: boolean): Promise<void> {
    const store = (): Promise<void> => this.#despiteAbort((signal) => this.#api.recordUndo(name, durationMs, signal));
    return isLast ? this.#endDelivery(store) : this.request(store);
  }

  /** Ends the delivery in place of an ack. */
  suspend(waits: readonly string[]): Promise<void> {
    const { signal } = this.#job;
    return this.#endDelivery(() => outlastOutages(() => this.#api.suspend(waits, signal), signal));
  }

  /** Makes a request for a step or wait. If that fails, the run ends even if the handler catches the error. */
  async request<T>(request: () => Promise<T>): Promise<T> {
    try {
      return await outlastOutages(request, this.#job.signal);
    } catch (error) {
      throw this.#unwinding.decide(this.#verdictOf(error));
    }
  }

  #enqueue<T>(write: () => Promise<T>): Promise<T> {
    const writing = this.#lastWrite.then(write);
    this.#lastWrite = writing.catch(() => {});
    return writing;
  }

  #endDelivery(request: () => Promise<void>): Promise<void> {
    const allowLostLease = (error: unknown): void => {
      // A request whose response was lost may have ended the lease.
      if (!(error instanceof WaggleError && error.code === "lease_lost")) {
        throw error;
      }
    };
    const ending = request()
      .catch(allowLostLease)
      .then(() => settleAsSuspended(this.#job));

    // A renewal can learn that the lease has ended before this request has its response.
    begin(this.#job, ending);
    return ending;
  }

  /** Stores an outcome before those of the pending waits, even if they have already ended. */
  async #post(step: StepRequest, signal: AbortSignal): Promise<WireStep> {
    const others = isOutcome(step.kind) ? [...(this.#pending ?? [])].filter((name) => name !== step.name) : [];
    const stored = await this.#api.record({ ...step, pending: others.length > 0 ? others : undefined }, signal);

    if (isPending(stored)) {
      this.#pending?.add(stored.name);
    } else {
      this.#pending?.delete(stored.name);
    }
    return stored;
  }

  async #record(step: StepRequest): Promise<WireStep> {
    try {
      return await this.#post(step, this.#job.signal);
    } catch (cause) {
      if (cause instanceof InvalidRequestError && (step.kind === "error" || step.detach)) {
        const feature = step.detach ? "a detached child" : `storing the caught error of step ${quote(step.name)}`;
        throw new UnsupportedError(`${feature} needs release 0.8.0; upgrade all brokers`, { cause });
      }
      throw cause;
    }
  }

  async #recordResult(step: StepRequest): Promise<WireStep> {
    try {
      return await this.#despiteAbort((signal) => this.#post(step, signal));
    } catch (cause) {
      if (cause instanceof InvalidRequestError || cause instanceof TooLargeError) {
        throw new DeadLetter(new WaggleError(`the result of step ${quote(step.name)} cannot be stored`, { cause }));
      }
      throw cause;
    }
  }

  /** After a timeout, a stop or a cancellation, the lease may still hold. Storing finished work spares a second run. */
  async #despiteAbort<T>(request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const attempt = (signal: AbortSignal): Promise<T> => outlastOutages(() => request(signal), signal);
    try {
      return await attempt(this.#job.signal);
    } catch (error) {
      if (!this.#job.signal.aborted) {
        throw error;
      }
      return attempt(AbortSignal.timeout(LAST_TRY_MS));
    }
  }

  #verdictOf(error: unknown): Error {
    const { signal } = this.#job;
    switch (error instanceof WaggleError ? error.code : undefined) {
      case "lease_lost": {
        const lost = new LeaseLostError("the lease is lost: the broker refused a step or wait", { cause: error });
        loseLease(this.#job, lost);
        return lost;
      }
      case "job_cancelled":
        noteCancellation(this.#job);
        return signal.reason ?? new JobCancelledError("the job was cancelled");
      case "step_limit":
        return new DeadLetter(error);
    }

    if (signal.aborted) {
      return signal.reason;
    }
    return error instanceof Error ? error : new WaggleError("a request for a step or wait failed", { cause: error });
  }
}

function isPending({ kind, state }: WireStep): boolean {
  return state === "waiting" && isOutcome(kind);
}
