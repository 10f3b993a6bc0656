import { randomUUID } from "node:crypto";
import { JobCancelledError } from "../errors.js";
import { type CancelState, isFinal, type JobState, type WireStatus } from "../handle/status.js";
import type { WireStep } from "../handle/step.js";
import { type RawJson, stringifyJson } from "../json.js";
import type { EncodedJob } from "../tasks/connection.js";
import type { AppCore } from "../tasks/core.js";
import type { LocalTask } from "../tasks/definition.js";
import { GROUP, TASK_HEADER } from "../tasks/names.js";
import { runTask } from "../tasks/run.js";
import { Call } from "../worker/call.js";
import type { Message } from "../worker/compact.js";
import { createJob } from "../worker/job.js";
import { COMPLETED, type Outcome } from "../worker/outcomes.js";
import { isLarge, jobResults } from "../worker/reports.js";
import { outcomeOfFailure } from "../worker/rules.js";
import { RunningHandler } from "../worker/waits.js";
import { MemoryUndos } from "./memory-undos.js";

// The defaults that a broker gives the queues of an app, and the limits of its history.
const RETRY_LIMIT = 19;
const FIRST_BACKOFF_MS = 1000;
const MAX_BACKOFF_MS = 4 * 60 * 60 * 1000;
const MAX_ERROR_LENGTH = 1024;
const MAX_ATTEMPTS_SHOWN = 100;
const MAX_STEP_BYTES_SHOWN = 4096;

/** The simulated time, in milliseconds since the epoch. */
export interface Clock {
  now: number;
}

/** A job of a TaskTester. It goes through the states that a broker would give it. */
export class MemoryJob {
  readonly id: string = randomUUID();
  readonly transactionId: string = randomUUID();
  readonly task: string;
  readonly createdAt: number;
  readonly attempts: WireStatus["attempts"] = [];
  /** The steps and waits by name, in the order in which they ended. */
  readonly steps = new Map<string, WireStep>();
  readonly undos: MemoryUndos;
  /** A debounced submit replaces this and `dueAt`. */
  content: EncodedJob;
  dueAt: number;
  state: JobState;
  result: RawJson | undefined;
  /** The last error, unless the job has completed since. */
  error: string | undefined;
  /** That of the latest delivery. */
  leaseId = "";
  /** Called when the state becomes final. */
  onEnd = (): void => {};

  readonly #clock: Clock;
  #progress: RawJson | undefined;
  #failures = 0;
  #isCancelled = false;
  readonly #cancelListeners: (() => void)[] = [];
  #controller: AbortController | undefined;
  /** The waits of the latest suspension. */
  #waits: readonly WireStep[] = [];

  constructor(content: EncodedJob, delayMs: number, clock: Clock) {
    this.task = content.headers[TASK_HEADER] ?? "";
    this.content = content;
    this.dueAt = clock.now + delayMs;
    this.state = delayMs > 0 ? "delayed" : "ready";
    this.#clock = clock;
    this.undos = new MemoryUndos(this.steps, clock);
    this.createdAt = clock.now;
  }

  /** Whether the state is final. */
  get hasEnded(): boolean {
    return isFinal(this.state);
  }

  /** Whether the job has been cancelled and is not being undone yet. Its handler may still run. */
  get isCancelled(): boolean {
    return this.#isCancelled && !this.undos.haveBegun;
  }

  /** Whether the job is suspended only in `job.run`. */
  get awaitsChild(): boolean {
    return this.state === "suspended" && this.#waits.every(({ kind }) => kind === "run");
  }

  /** Makes one attempt, as a worker does. */
  async run(app: AppCore, task: LocalTask): Promise<void> {
    const controller = new AbortController();
    this.#controller = controller;
    this.state = "leased";
    this.leaseId = randomUUID();

    const onProgress = (value: RawJson): void => {
      this.#progress = value;
    };
    const message = this.#message();
    const origin = { queue: this.content.queue, group: GROUP, leaseId: this.leaseId, onProgress };
    const job = createJob(message, origin, controller.signal);
    const running = new RunningHandler(job, true, undefined);
    const handler = (): Promise<void> => running.run(() => runTask(app, task, job), true);
    const call = new Call(handler, job, controller, task.rules.handlerTimeoutMs);
    const ending = await call.ending;
    running.end();
    if (this.state !== "leased" || this.leaseId !== job.leaseId) {
      return; // a suspension or the last undo has ended the delivery
    }

    if (ending.kind === "returned" && this.undos.haveBegun) {
      this.#apply({ status: "failed", preferQueueBackoff: true, error: "the handler returned without its undos" });
    } else if (ending.kind === "returned") {
      this.result = jobResults.get(job)?.json;
      this.#apply(COMPLETED);
    } else if (this.isCancelled) {
      this.#record("cancelled", undefined);
      this.#undoAndEnd("cancelled");
    } else {
      this.#apply(outcomeOfFailure(message, ending, call.timeout, task.rules));
    }
  }

  /** Ends the delivery without an attempt, until the first deadline of the waits. */
  suspend(waits: readonly WireStep[]): void {
    this.#waits = waits;
    this.state = "suspended";
    this.dueAt = Math.min(...waits.map(({ dueAt = "" }) => Date.parse(dueAt)));
  }

  /** Stores that a step is undone, which ends the job after the last, and returns how many remain. */
  storeUndo(name: string): number {
    this.undos.complete(name);
    this.#failures = 0;
    if (this.undos.pending.length === 0) {
      this.#endUndone();
    }
    return this.undos.pending.length;
  }

  /** Makes the job ready if it is suspended, at a matching wait if `matches` is given. */
  wake(matches = (_: WireStep): boolean => true): void {
    if (this.state === "suspended" && this.#waits.some(matches)) {
      this.state = "ready";
      this.dueAt = this.#clock.now;
    }
  }

  /** Ends a waiting job, or aborts the handler of a running one. */
  cancel(): CancelState {
    if (this.hasEnded) {
      return "settled";
    }

    if (this.undos.haveBegun) {
      return "cancelling";
    }

    const isRunning = this.state === "leased";
    this.#isCancelled = true;
    if (isRunning) {
      this.#controller?.abort(new JobCancelledError("the job was cancelled"));
    } else {
      this.#undoAndEnd("cancelled");
    }

    for (const listener of this.#cancelListeners.splice(0)) {
      listener();
    }
    return this.hasEnded ? "cancelled" : "cancelling";
  }

  /** Calls the listener when the job is cancelled, which may be at once. */
  whenCancelled(listener: () => void): void {
    if (this.#isCancelled) {
      listener();
    } else {
      this.#cancelListeners.push(listener);
    }
  }

  /** Returns the status as a broker sends it. Only one that is awaited has a large result. */
  status(isAwaited = false): Partial<WireStatus> {
    const attempts = this.attempts.slice(-MAX_ATTEMPTS_SHOWN);
    const result = isAwaited || !isLarge(this.result) ? { result: this.result } : { resultOmitted: true as const };
    const undoing = this.undos.haveBegun && !this.hasEnded ? { undoing: true as const } : {};
    const status = { state: this.state, ...result, ...undoing, progress: this.#progress, attempts };
    if (this.hasEnded) {
      return this.state === "dead_lettered" ? { ...status, lastError: this.error } : status;
    }

    const deliveries = this.attempts.length + (this.state === "leased" || this.state === "suspended" ? 1 : 0);
    const dueAt = new Date(this.dueAt).toISOString();
    return { ...status, attempt: deliveries || undefined, dueAt, cancelling: this.isCancelled, lastError: this.error };
  }

  /** Returns the steps as a status shows them. */
  shownSteps(): WireStep[] {
    const isLong = (step: WireStep): boolean => Buffer.byteLength(stringifyJson(step.value)) > MAX_STEP_BYTES_SHOWN;
    return [...this.steps.values(), ...this.undos.shown].map((step) =>
      isLong(step) ? { ...step, value: null, valueOmitted: true } : step,
    );
  }

  #apply({ status, error, delayMs = 0, preferQueueBackoff, retryLimit = RETRY_LIMIT }: Outcome): void {
    this.#record(status, error?.slice(0, MAX_ERROR_LENGTH));
    if (status === "failed") {
      this.#failures++;
    }

    if (status === "completed") {
      this.error = undefined;
      this.#end("completed");
    } else if (status === "dlq" || (status === "failed" && this.#failures > retryLimit)) {
      this.#giveUp();
    } else {
      const queueDelayMs = Math.min(FIRST_BACKOFF_MS * 2 ** (this.#failures - 1), MAX_BACKOFF_MS);
      this.state = "retry_wait";
      this.dueAt = this.#clock.now + (preferQueueBackoff ? queueDelayMs : delayMs);
    }
  }

  #record(outcome: Outcome["status"] | "cancelled", error: string | undefined): void {
    const now = new Date(this.#clock.now).toISOString();
    this.attempts.push({ attempt: this.attempts.length + 1, startedAt: now, endedAt: now, outcome, error });
    this.error = error ?? this.error;
  }

  /** Gives up the job, or its first pending undo. */
  #giveUp(): void {
    if (!this.undos.haveBegun) {
      this.#undoAndEnd("dead_lettered");
      return;
    }

    this.undos.failFirst(this.error ?? "");
    if (this.undos.pending.length > 0) {
      this.#deliverAfresh();
    } else {
      this.#endUndone();
    }
  }

  #undoAndEnd(state: "dead_lettered" | "cancelled"): void {
    if (this.undos.begin({ state, error: this.error })) {
      this.#deliverAfresh();
    } else {
      this.#end(state);
    }
  }

  #deliverAfresh(): void {
    this.#failures = 0;
    this.state = "ready";
    this.dueAt = this.#clock.now;
  }

  #endUndone(): void {
    const { state, error } = this.undos.end();
    this.error = error;
    this.#end(state);
  }

  #end(state: JobState): void {
    this.state = state;
    this.onEnd();
  }

  #message(): Message {
    const { key, headers } = this.content;
    const payload = new TextEncoder().encode(this.content.payload.text);
    return {
      id: this.id,
      transactionId: this.transactionId,
      partition: "0",
      partitionId: this.id,
      offset: 0,
      createdAtMs: this.createdAt,
      attempt: this.attempts.length + 1,
      uncountedAttempts: this.attempts.length - this.#failures,
      schemaVersion: undefined,
      key,
      orderingKey: key,
      headers: { ...headers },
      encoding: "json",
      payload,
      size: payload.length,
    };
  }
}
