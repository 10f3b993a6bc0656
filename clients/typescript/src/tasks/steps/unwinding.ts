import { setImmediate } from "node:timers/promises";
import { InvalidRequestError } from "../../errors.js";
import { onAbort } from "../../wait.js";
import { refreshSignal } from "../../worker/call.js";
import type { Job } from "../../worker/job.js";
import type { Logger } from "../../worker/log.js";
import { DeadLetter } from "../../worker/outcomes.js";
import type { Activity } from "./activity.js";
import { Losers } from "./losers.js";
import { Suspended } from "./methods.js";
import { ignoreUnhandled } from "./rejections.js";
import { callTraced, WatchedPromise } from "./watched.js";

/** A job cannot have more steps and waits, so a handler that goes on after as many refusals is in a loop. */
const MAX_REFUSALS = 1000;

/** A step or wait that has started. */
export interface StartedCall {
  /** What the handler has got for it. */
  readonly promise: WatchedPromise<unknown>;
  /** Lets the run end although the promise is pending. */
  release(): void;
  /** Says that its outcome is stored. While no other call is in progress, it cannot lose to one. */
  noteStored(): void;
}

/**
 * Decides how one run of a handler ends. JavaScript has no error that `catch` lets pass, and no scope that owns its
 * promises, so this keeps track of both. Once the running steps have ended, and the waits have ended or are released,
 * the first of these applies:
 *
 * 1. A verdict, such as a dead letter for misuse, a failed request, or an abort that has interrupted a step or wait.
 * 2. An error that the handler threw before any wait began to unwind it.
 * 3. The suspension, whatever the handler has caught, returned or thrown since.
 * 4. The error of a step or wait that the handler has never awaited.
 * 5. The handler's result.
 */
export class Unwinding {
  /** Which of the calls in progress can have lost a race. */
  readonly losers: Losers = new Losers();

  readonly #activity: Activity | undefined;
  readonly #job: Job;
  readonly #logger: Logger;
  /** The running steps and waits. These promises never reject. */
  readonly #running = new Set<Promise<void>>();
  readonly #failures: { promise: WatchedPromise<unknown>; error: unknown }[] = [];
  /** Each stops a `guard` from waiting for its handler. */
  readonly #abandons: (() => void)[] = [];
  #verdict: Error | undefined;
  #suspension: Suspended | undefined;
  readonly #endingListeners: (() => void)[] = [];
  #onChange = (): void => {};
  #hasOverlapped = false;
  /** Whether nothing else was in progress when the latest step or wait started. */
  #isLatestAlone = true;
  /** The latest call, if it is replayed alone. */
  #loneReplay: WatchedPromise<unknown> | undefined;
  #hasReturned = false;
  #refusals = 0;
  #isClosed = false;
  /** Set if the handler has thrown. A further step of another branch would store the error, and prevent a retry. */
  #hasFailed = false;

  constructor(job: Job, logger: Logger, activity: Activity | undefined) {
    this.#activity = activity;
    this.#job = job;
    this.#logger = logger;
  }

  /** What the run ends with, if a verdict or a suspension has decided that. */
  get interruption(): Error | undefined {
    return this.#verdict ?? this.#suspension;
  }

  /** Counts the steps and waits that the handler has asked for, until it gets their outcomes. */
  get inProgress(): number {
    return this.#running.size;
  }

  /** Whether two steps or waits have ever been in progress together, without which none can have lost to another. */
  get hasOverlapped(): boolean {
    return this.#hasOverlapped;
  }

  /** Whether the handler has ended, and only what it has left behind is in progress. */
  get hasReturned(): boolean {
    return this.#hasReturned;
  }

  /** Resets `hasOverlapped` if the call in progress has always been alone, and reports whether that has changed it. */
  forgetOverlap(): boolean {
    const isForgotten = this.#hasOverlapped && this.#isLatestAlone;
    if (isForgotten) {
      this.#hasOverlapped = false;
    }
    return isForgotten;
  }

  /** Calls the listener when a verdict, an abort or the handler's error means that nothing more will begin. */
  whenEnding(listener: () => void): void {
    this.#endingListeners.push(listener);
    onAbort(this.#job.signal, listener);
  }

  /** Calls the one listener when a step or wait starts or ends, the handler ends, or the run is ending. */
  whenChanged(listener: () => void): void {
    this.#onChange = listener;
    this.whenEnding(listener);
  }

  /** Makes the run end with the error even if the handler catches it, and returns the error. */
  decide(verdict: Error): Error {
    // A retry would repeat the step that has caused a dead letter.
    const prevails = verdict instanceof DeadLetter && !(this.#verdict instanceof DeadLetter);
    if (this.#verdict === undefined || prevails) {
      this.#verdict = verdict;
    }

    ignoreUnhandled(verdict);
    this.#noteEnding();
    return verdict;
  }

  /** Throws if no step, wait or child may begin any more. */
  throwIfInterrupted(): void {
    this.#noteAbort();
    if (this.interruption !== undefined || this.#hasFailed) {
      throw this.#refusal();
    }
  }

  /** Throws if the job's signal is aborted, or should have been. */
  throwIfAborted(): void {
    refreshSignal(this.#job);
    this.#job.signal.throwIfAborted();
  }

  /** Begins to unwind the handler, and returns what to throw. */
  suspend(waits: readonly string[]): Suspended {
    this.#suspension = new Suspended(...waits);
    ignoreUnhandled(this.#suspension);
    return this.#suspension;
  }

  /** Starts a step or wait at once, unless the run is ending. */
  start(work: (call: StartedCall) => Promise<unknown>): Promise<unknown> {
    this.#noteAbort();
    if (this.interruption !== undefined || this.#isClosed || this.#hasFailed) {
      return WatchedPromise.of(this.#refuse());
    }

    const outcome = Promise.withResolvers<unknown>();
    const promise = WatchedPromise.of(outcome.promise);
    const ended = Promise.withResolvers<void>();
    const noteStored = (): void => this.#setLoneReplay(this.#isLatestAlone ? promise : undefined);
    const release = (): void => {
      this.#setLoneReplay(undefined);
      this.#running.delete(ended.promise);
      ended.resolve();
      this.#onChange();
    };
    const succeed = (value: unknown): void => {
      release();
      outcome.resolve(value);
    };
    const fail = (error: unknown): void => {
      release();
      if (!(error instanceof Suspended)) {
        this.#failures.push({ promise, error });
      }
      outcome.reject(error);
    };

    this.#setLoneReplay(undefined);
    this.#isLatestAlone = this.#running.size === 0;
    this.#hasOverlapped ||= !this.#isLatestAlone;
    this.#running.add(ended.promise);
    this.#onChange();
    this.losers.add(promise);

    const begin = (): Promise<unknown> => work({ promise, release, noteStored });
    const working = this.#activity?.ignore(begin) ?? begin();
    const noteOutcome = (): Promise<void> => this.losers.noteOutcome(promise);
    void working.then(
      (value) => noteOutcome().then(() => succeed(value)),
      (error) => noteOutcome().then(() => fail(error)),
    );
    return promise;
  }

  /** Calls the handler, or the middleware around it, and ends as the class describes. */
  async guard(handler: () => Promise<unknown>): Promise<unknown> {
    let result: unknown;
    let failure: { error: unknown } | undefined;
    this.#hasFailed = false; // middleware may call the handler again
    try {
      result = await new Promise((resolve, reject) => {
        this.#abandons.push(() => resolve(undefined));
        const call = (): Promise<unknown> => callTraced(handler);
        (this.#activity?.track(call) ?? call()).then(resolve, reject);
      });
    } catch (error) {
      failure = { error };
      this.#hasFailed = true;
      this.#noteEnding();
    }

    const hasFailedFirst = failure !== undefined && this.#suspension === undefined;
    this.#hasReturned = true;
    this.#onChange();
    while (this.#running.size > 0) {
      await Promise.all(this.#running);
      await setImmediate(); // the code that awaited them may start more
    }
    this.#hasReturned = false;
    if (hasFailedFirst) {
      this.#suspension = undefined;
    }

    if (this.interruption !== undefined) {
      throw this.interruption;
    }
    const ignored = this.#failures.splice(0).find(({ promise }) => !promise.isAwaited);
    failure ??= ignored;
    if (failure !== undefined) {
      throw failure.error;
    }
    return result;
  }

  /** Refuses further steps and waits. */
  close(): void {
    this.#isClosed = true;
  }

  #setLoneReplay(promise: WatchedPromise<unknown> | undefined): void {
    if (this.#loneReplay !== undefined) {
      this.#loneReplay.ignoresRaces = false;
    }
    this.#loneReplay = promise;
    if (promise !== undefined) {
      promise.ignoresRaces = true;
    }
  }

  #noteEnding(): void {
    for (const listener of this.#endingListeners) {
      listener();
    }
  }

  #noteAbort(): void {
    if (this.#isClosed) {
      return;
    }

    refreshSignal(this.#job);
    if (this.#job.signal.aborted) {
      this.decide(this.#job.signal.reason);
    }
  }

  #refusal(): Error {
    const error =
      this.interruption ?? new InvalidRequestError("the job's handler has ended; await its steps and waits");
    if (this.#hasFailed) {
      ignoreUnhandled(error);
    }
    return error;
  }

  async #refuse(): Promise<never> {
    const error = this.#refusal();

    this.#refusals++;
    if (this.#refusals === MAX_REFUSALS) {
      this.#logger.warn("a handler keeps catching the end of its run, and is abandoned; throw Suspended again", {});
      for (const abandon of this.#abandons) {
        abandon();
      }
    }

    // A loop that catches the error must not hold the event loop, or outlast the run.
    await (this.#refusals < MAX_REFUSALS ? setImmediate() : new Promise(() => {}));
    throw error;
  }
}
