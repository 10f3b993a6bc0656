import type { DeliveredJob } from "../../worker/job.js";
import type { AppCore } from "../core.js";
import type { LocalTask } from "../definition.js";
import { Activity } from "./activity.js";
import { StepErrors } from "./errors.js";
import { StepStore } from "./store.js";
import { Unwinding } from "./unwinding.js";

/** A run keeps this share of its timeout for its suspension, but no more than this time. */
const RESERVED_SHARE = 0.1;
const MAX_RESERVED_MS = 5000;

/** One run of a handler, as its steps and waits share it. Its parts are made late, because most jobs have no step. */
export class Run {
  readonly app: AppCore;
  readonly task: LocalTask;
  readonly job: DeliveredJob;
  /** Aborted when the worker begins to stop. The testing module has none. */
  readonly stopping: AbortSignal | undefined;
  readonly unwinding: Unwinding;
  /** Undefined in a worker. */
  readonly activity: Activity | undefined;
  readonly #beganAt = performance.now();
  #store: StepStore | undefined;
  #errors: StepErrors | undefined;

  constructor(app: AppCore, task: LocalTask, job: DeliveredJob, stopping: AbortSignal | undefined) {
    this.app = app;
    this.task = task;
    this.job = job;
    this.stopping = stopping;
    this.activity = app.testConnection && new Activity();
    this.unwinding = new Unwinding(job, task.rules.logger, this.activity);
  }

  /** Makes the run's requests. */
  get store(): StepStore {
    this.#store ??= new StepStore(this.app.connection.transport, this.job, this.unwinding);
    return this.#store;
  }

  /** The errors of its steps and waits. */
  get errors(): StepErrors {
    this.#errors ??= new StepErrors(this.task.errors);
    return this.#errors;
  }

  /** Whether a TaskTester runs it. */
  get isSimulated(): boolean {
    return this.app.connection.transport.isDiverted;
  }

  /** Returns the time until the run's timeout is nearly over. */
  remainingMs(): number {
    const { handlerTimeoutMs } = this.task.rules;
    const reservedMs = Math.min(handlerTimeoutMs * RESERVED_SHARE, MAX_RESERVED_MS);
    return this.#beganAt + handlerTimeoutMs - reservedMs - performance.now();
  }

  /** Returns for how long the run may do what a later one can too: until a stop, or half of its timeout. */
  spareMs(): number {
    if (this.stopping?.aborted) {
      return 0;
    }
    return this.#beganAt + this.task.rules.handlerTimeoutMs / 2 - performance.now();
  }
}
