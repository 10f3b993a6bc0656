import { setImmediate } from "node:timers/promises";
import { ClosedError, JobCancelledError, LeaseLostError } from "../errors.js";
import type { RawJson } from "../json.js";
import { isSettled, isSuspended, settlementOf } from "../settlement.js";
import type { AckQueue, PendingAck } from "./acks.js";
import { ackOf } from "./api.js";
import type { Budget } from "./budget.js";
import { Call, type Ending, loseLease } from "./call.js";
import type { Message } from "./compact.js";
import { createJob, type DeliveredHandler, type DeliveredJob } from "./job.js";
import type { RunningJob } from "./lease.js";
import type { Loans } from "./loans.js";
import type { Settings } from "./options.js";
import { CANCELLED, COMPLETED, describe, HANDED_BACK, type Outcome } from "./outcomes.js";
import type { Pace } from "./pace.js";
import { type DropLog, jobResults } from "./reports.js";
import { fieldsOf, outcomeOfFailure } from "./rules.js";
import { isOrdered, type Run } from "./run.js";
import { RunningHandler } from "./waits.js";

/** How long the worker starts handlers before it lets the event loop send acks and renewals. */
export const TIME_SLICE_MS = 10;

// A run whose subject is busy is delayed for as long as the subject has been busy, within these bounds.
const MIN_BUSY_DELAY_MS = 50;
const MAX_BUSY_DELAY_MS = 5000;

/**
 * Since when each subject of each group has had a running handler. All workers of the process share it, because a
 * handler can outlive its lease and even its worker.
 */
const busySince = new Map<string, number>();

/** What a runner shares with its scheduler. */
export interface Shared {
  readonly settings: Settings;
  readonly acks: AckQueue;
  readonly dropLog: DropLog;
  readonly budget: Budget;
  readonly loans: Loans;
  readonly pace: Pace;
  readonly stopping: AbortSignal;
  /** Tells the scheduler that something has changed. */
  readonly advance: () => void;
}

/** Calls the handler for the messages of runs, and turns the results into acks. */
export class Runner<T> {
  /** The slots in use, including those of abandoned handlers and those that are lent. */
  occupied = 0;

  readonly #handler: DeliveredHandler<T>;
  readonly #shared: Shared;
  /** The runs that have started, and still have unfinished messages. */
  readonly #active = new Set<Run>();
  /** The latest completion in each partition; see #complete. */
  readonly #withheld = new Map<Run, PendingAck>();
  #isAborted = false;

  constructor(handler: DeliveredHandler<T>, shared: Shared) {
    this.#handler = handler;
    this.#shared = shared;
  }

  /** The number of runs that have started, and still have unfinished messages. */
  get active(): number {
    return this.#active.size;
  }

  /** Processes a run in a slot, unless a handler of an earlier delivery still works on its subject. */
  start(run: Run): void {
    const since = busySince.get(run.subject);
    if (since !== undefined) {
      const delayMs = Math.min(Math.max(performance.now() - since, MIN_BUSY_DELAY_MS), MAX_BUSY_DELAY_MS);
      this.#reject(run, { ...HANDED_BACK, delayMs: Math.ceil(delayMs) });
      return;
    }

    void this.#occupy(run);
  }

  /** Returns the run's unfinished messages without using an attempt. */
  handBack(run: Run): void {
    this.#reject(run, HANDED_BACK);
  }

  /** Aborts the running handlers at the end of a stop. */
  abort(): void {
    this.#isAborted = true;

    const reason = new ClosedError("the worker is stopping, and stopTimeoutMs has passed");
    for (const { call } of this.#active) {
      call?.abortAndAbandon(reason);
    }
  }

  async #occupy(run: Run): Promise<void> {
    let sliceStart = performance.now();
    busySince.set(run.subject, sliceStart);
    this.occupied++;
    this.#active.add(run);

    let lastCall: Call<T> | undefined;
    for (let message = run.messages[0]; message !== undefined; message = run.messages[0]) {
      if (run.finished > 0 && performance.now() - sliceStart > TIME_SLICE_MS) {
        await setImmediate();
        sliceStart = performance.now();
      }

      if (this.#shared.stopping.aborted || run.isRefused || run.lease.isLost() || message === run.deferred) {
        this.handBack(run);
      } else if (run.lease.isCancelled(message)) {
        this.handBack(run); // the broker settles it, and delivers the later ones again
      } else {
        lastCall = await this.#process(run, message);
      }
    }

    this.#active.delete(run);
    this.#shared.advance();

    // An abandoned handler keeps its slot and its subject.
    await lastCall?.returned;
    busySince.delete(run.subject);
    this.occupied--;
    this.#shared.advance();
  }

  /** Finishes the run's first message, and returns the handler call if there was one. */
  async #process(run: Run, message: Message): Promise<Call<T> | undefined> {
    const { queue, group, delivery, rulesOf, logger } = this.#shared.settings;
    const rules = rulesOf?.(message.headers) ?? this.#shared.settings;
    const controller = new AbortController();
    const onProgress = (value: RawJson): void => run.lease.report(message, value);
    const origin = { queue, group, leaseId: run.lease.id, onProgress, dropLog: this.#shared.dropLog };

    let job: DeliveredJob<T>;
    try {
      job = createJob(message, origin, controller.signal);
    } catch {
      // The parser's error could quote the payload, and a dead letter's error is never encrypted.
      const error = `decode payload: invalid ${message.encoding === "json" ? "JSON" : "UTF-8"}`;
      logger.warn("the payload does not decode; dead-lettering it", { ...fieldsOf(message), error });
      this.#reject(run, { status: "dlq", error });
      return undefined;
    }

    // A cancelled handler is not abandoned: its lease holds the key until it ends.
    const onCancelled = (): void => {
      if (!isSettled(job)) {
        controller.abort(new JobCancelledError("the job was cancelled"));
      }
    };
    const entry: RunningJob = { job: message, onCancelled, onLost: (reason) => loseLease(job, reason) };
    run.lease.enter(entry);

    const isTask = rulesOf !== undefined;
    const running = new RunningHandler(job, delivery === "key", this.#shared.loans);
    const handler = (): unknown => running.run(() => this.#handler(job), isTask);

    const began = performance.now();
    const call = new Call(handler, job, controller, rules.handlerTimeoutMs, run.lease.accessFor(message));
    run.call = call;

    const ending = await call.ending;
    run.call = undefined;
    run.lease.leave(entry);
    this.#shared.pace.observeCall(performance.now() - began);

    if (ending.kind === "abandoned") {
      const fields = { ...fieldsOf(message), error: describe(controller.signal.reason) };
      logger.error("the handler ignores job.signal; its slot stays occupied until it returns", fields);
      void call.returned.then(() => running.end());
    } else {
      running.end();
    }

    if (isSuspended(job)) {
      this.#skipSuspended(run);
    } else if (isSettled(job)) {
      this.#skipSettled(run, message, ending, settlementOf(job) === "dlq");
    } else if (ending.kind === "returned") {
      this.#complete(run, message, withResult(COMPLETED, job));
    } else if (run.lease.isCancelled(message)) {
      this.#reject(run, CANCELLED);
    } else if (this.#isAborted || run.lease.isLost() || controller.signal.reason instanceof LeaseLostError) {
      this.handBack(run); // the message is not at fault
    } else {
      this.#reject(run, withResult(outcomeOfFailure(message, ending, call.timeout, rules), job));
    }
    return call;
  }

  /**
   * In a partition, the latest completion waits for the next outcome. The broker restarts its count of failures only
   * if a failure arrives together with the completion before it.
   */
  #complete(run: Run, message: Message, outcome: Outcome): void {
    const ack = ackOf(message, run.lease.id, outcome);
    const mayLinger = outcome.result === undefined && !isOrdered(message, this.#shared.settings.delivery);
    const pending = { ack, run, position: run.finished, covers: 1, mayLinger };
    this.#sendWithheld(run);
    this.#finish(run, 1);

    if (this.#shared.settings.delivery === "partition" && run.messages.length > 0) {
      this.#withheld.set(run, pending);
    } else {
      this.#shared.acks.add(pending);
    }
  }

  /** Ends the run with a negative ack of its first message, which returns the later ones too. */
  #reject(run: Run, outcome: Outcome): void {
    const message = run.messages[0];
    if (message === undefined) {
      return;
    }

    const isPartition = this.#shared.settings.delivery === "partition";
    const ack = ackOf(message, run.lease.id, isPartition ? { ...outcome, sequential: true } : outcome);
    this.#sendWithheld(run);
    this.#shared.acks.add({ ack, run, position: run.finished, covers: run.messages.length, mayLinger: false });
    this.#finish(run, run.messages.length);
  }

  /** Moves past a suspended job. The lease may no longer hold the later ones of its key, so they are handed back. */
  #skipSuspended(run: Run): void {
    this.#finish(run, 1);
    run.lease.settle(1);
    this.handBack(run);
  }

  /** Moves past a message that the handler's transaction has acknowledged. */
  #skipSettled(run: Run, message: Message, ending: Ending, isDeadLetter: boolean): void {
    if (ending.kind === "threw") {
      const fields = { ...fieldsOf(message), error: ending.thrown };
      this.#shared.settings.logger.warn("handler failed after its transaction acknowledged the job", fields);
    }

    // Like any negative ack, a dead letter has returned the run's later messages to the broker.
    const count = isDeadLetter ? run.messages.length : 1;
    this.#finish(run, count);
    run.lease.settle(this.#withheld.delete(run) ? count + 1 : count);
    if (this.#shared.settings.delivery === "partition") {
      run.completedByTransaction = run.finished;
    }

    if (ending.kind === "abandoned") {
      this.handBack(run);
    }
  }

  #sendWithheld(run: Run): void {
    const pending = this.#withheld.get(run);
    if (pending !== undefined) {
      this.#withheld.delete(run);
      this.#shared.acks.add(pending);
    }
  }

  #finish(run: Run, count: number): void {
    for (const message of run.messages.splice(0, count)) {
      this.#shared.budget.release(message);
    }

    run.finished += count;
    this.#shared.advance();
  }
}

/** Adds the job's result to an outcome that settles it. */
function withResult(outcome: Outcome, job: object): Outcome {
  const result = jobResults.get(job)?.json;
  const settles = outcome.status === "completed" || outcome.status === "dlq";
  return result !== undefined && settles ? { ...outcome, result } : outcome;
}
