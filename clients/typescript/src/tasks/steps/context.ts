import type { DeliveredJob } from "../../worker/job.js";
import type { AppCore } from "../core.js";
import type { LocalTask } from "../definition.js";
import { StepErrors } from "./errors.js";
import { StepStore } from "./store.js";
import { Unwinding } from "./unwinding.js";

/** One run of a handler, as its steps and waits share it. Its parts are made late, because most jobs have no step. */
export class Run {
  readonly app: AppCore;
  readonly task: LocalTask;
  readonly job: DeliveredJob;
  /** Aborted when the worker begins to stop. The testing module has none. */
  readonly stopping: AbortSignal | undefined;
  readonly unwinding: Unwinding;
  readonly #beganAt = performance.now();
  #store: StepStore | undefined;
  #errors: StepErrors | undefined;

  constructor(app: AppCore, task: LocalTask, job: DeliveredJob, stopping: AbortSignal | undefined) {
    this.app = app;
    this.task = task;
    this.job = job;
    this.stopping = stopping;
    this.unwinding = new Unwinding(job, task.rules.logger);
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

  /** Returns for how long the run may do what a later one can too: until a stop, or half of its timeout. */
  spareMs(): number {
    if (this.stopping?.aborted) {
      return 0;
    }
    return this.#beganAt + this.task.rules.handlerTimeoutMs / 2 - performance.now();
  }
}
