import { checkName, checkOptions, checkPositive, type OptionNames } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import { parseName } from "../handle/name.js";
import { encodeTime } from "../message.js";
import type { OutboxTarget } from "../outbox.js";
import type { CallOptions } from "../transport.js";
import { abortable } from "../wait.js";
import type { Admission } from "./connection.js";
import type { AppCore } from "./core.js";
import type { Definition } from "./definition.js";
import { Draft } from "./draft.js";
import { FlowJob } from "./flow.js";
import { TaskHandle } from "./handle.js";
import { findJob } from "./messages.js";
import type { Priority } from "./names.js";
import type { Tags } from "./tags.js";

const JOB_OPTIONS: OptionNames<TaskJobOptions> = { key: true, priority: true, headers: true, tags: true };
const ADMISSION_OPTIONS = ["delayMs", "unique", "debounceMs"];
const SUBMIT_OPTIONS: OptionNames<TaskSubmitOptions> = {
  ...JOB_OPTIONS,
  delayMs: true,
  unique: true,
  debounceMs: true,
  signal: true,
};
const MAX_UNIQUE_BYTES = 1024;
const MAX_DELAY_MS = 90 * 24 * 60 * 60 * 1000;

/** The options of any job, also in a flow or in the application's transaction. */
export interface TaskJobOptions {
  /** Jobs with the same key and priority run in order. Up to 1,024 bytes. The default is no key. */
  key?: string | undefined;
  /** The default is the task's priority. */
  priority?: Priority | undefined;
  /** Further headers. The default is none. */
  headers?: Readonly<Record<string, string>> | undefined;
  /**
   * Up to 16 labels within 1 KiB, such as `{ order: 1234 }`, by which `app.jobs` finds the job. In a task's handler,
   * the tags of its own job are added as far as they fit. The default is only those.
   */
  tags?: Tags | undefined;
}

/** The options of `Task.submitIn`. */
export interface TaskSubmitInOptions extends TaskJobOptions {
  /** Keeps the job in the outbox for up to 90 days, where it cannot be found or cancelled. The default is no delay. */
  delayMs?: number | undefined;
}

/** The options of `Task.submit`. */
export interface TaskSubmitOptions extends TaskJobOptions, CallOptions {
  /** Starts the job after this time, up to 90 days. The default is no delay. */
  delayMs?: number | undefined;
  /** While a job of this task and value is unfinished, `submit` returns its handle. Up to 1,024 bytes. */
  unique?: string | undefined;
  /** With `unique`, starts the job this long after the last submit, with the last arguments. Up to 90 days. */
  debounceMs?: number | undefined;
}

/** The app and the definition of each Task, for the testing module. */
export const origins: WeakMap<object, { app: AppCore; definition: Definition }> = new WeakMap();

/** A named function that runs as a job. Get one from `app.task` or `app.remoteTask`. */
export class Task<in Args, out Result> {
  /** The task's name. */
  readonly name: string;
  readonly #app: AppCore;
  readonly #definition: Definition;

  constructor(app: AppCore, definition: Definition) {
    this.name = definition.name;
    this.#app = app;
    this.#definition = definition;
    origins.set(this, { app, definition });
  }

  /**
   * Sends a job, and resolves when it is durable. Concurrent submits share requests and keep their order, unless they
   * are unique, or a validator or middleware waits before the send.
   */
  async submit(args: Args, options: TaskSubmitOptions = {}): Promise<TaskHandle<Result>> {
    checkOptions(options, SUBMIT_OPTIONS);
    const { unique, delayMs, debounceMs, signal } = admissionOf(options);
    const draft = new Draft(this.#app, this.#definition, args, options);
    const { connection } = this.#app;

    return await connection.submits.run(async () => {
      await draft.check();

      const beganAt = performance.now();
      if (unique === undefined) {
        await abortable(connection.declaration.attempt(), signal);
      }
      const spentMs = Math.floor(Math.min(performance.now() - beganAt, connection.declaration.waitMs));

      const partition = unique === undefined ? draft.choosePartition(connection.declaration.partitionSalt) : undefined;
      const admission = { unique, delayMs, debounceMs, signal, partition, spentMs };
      const submitted = await draft.send((job) => connection.submit(job, admission));
      return new TaskHandle(connection.transport, submitted.job, submitted.duplicate);
    });
  }

  /** Sends a job through the outbox if the application's transaction commits. Resolves to its transaction ID. */
  async submitIn(tx: OutboxTarget, args: Args, options: TaskSubmitInOptions = {}): Promise<string> {
    const delayMs = outboxDelayOf(options);
    const draft = new Draft(this.#app, this.#definition, args, options);
    const { connection, outbox } = this.#app;
    await draft.check();

    await connection.declaration.attempt();
    return draft.send((job) => connection.insert(job, tx, outbox, delayMs));
  }

  /** Describes a job for `app.flow` or `flow.andThen`. It sends nothing. */
  job(args: Args, options: TaskJobOptions = {}): FlowJob<Result> {
    refuseOptions(options, ADMISSION_OPTIONS, "a flow; leave it out, or use task.submit");
    checkOptions(options, JOB_OPTIONS);
    return new FlowJob(new Draft(this.#app, this.#definition, args, options));
  }

  /** Returns the handle of this task's unfinished job with the `unique` value, or undefined if there is none. */
  async find(unique: string, options: CallOptions = {}): Promise<TaskHandle<Result> | undefined> {
    checkUnique(unique);
    const name = await findJob(this.#app, { task: this.name, unique }, options);
    return name && new TaskHandle(this.#app.connection.transport, name, false);
  }

  /** Restores the handle of one of this task's jobs from its text, without a request. */
  handle(text: string): TaskHandle<Result> {
    return new TaskHandle(this.#app.connection.transport, parseName(text), false);
  }
}

function refuseOptions(options: object, names: readonly string[], placeAndRemedy: string): void {
  const refused = names.find((name) => name in Object(options));
  if (refused !== undefined) {
    throw new InvalidRequestError(`${refused} cannot be used in ${placeAndRemedy}`);
  }
}

/** Checks the options of `submitIn`, and returns the delay if there is one. */
function outboxDelayOf(options: TaskSubmitInOptions): number | undefined {
  const remedy = "submit a plain job there, and let its handler submit this one";
  refuseOptions(options, ["unique", "debounceMs"], `the application's transaction; ${remedy}`);
  checkOptions(options, { ...JOB_OPTIONS, delayMs: true });

  const { delayMs = 0 } = encodeTime(options);
  if (delayMs > MAX_DELAY_MS) {
    throw new InvalidRequestError(`delayMs must be at most ${MAX_DELAY_MS}, which is 90 days`);
  }
  return delayMs > 0 ? delayMs : undefined;
}

function checkUnique(unique: string): void {
  if (Buffer.byteLength(checkName("unique", unique)) > MAX_UNIQUE_BYTES) {
    throw new InvalidRequestError(`unique must have at most ${MAX_UNIQUE_BYTES} bytes; use a hash of a longer value`);
  }
}

function admissionOf(options: TaskSubmitOptions): Admission {
  const { unique, debounceMs, signal } = options;
  if (unique !== undefined) {
    checkUnique(unique);
  }

  if (debounceMs === undefined) {
    const { delayMs = 0 } = encodeTime(options);
    return { unique, delayMs: delayMs > 0 ? delayMs : undefined, signal };
  }

  if (unique === undefined) {
    throw new InvalidRequestError("debounceMs needs unique, which says which submits belong together");
  }
  if (options.delayMs !== undefined) {
    throw new InvalidRequestError("give either delayMs or debounceMs, not both");
  }
  checkPositive("debounceMs", debounceMs, MAX_DELAY_MS);
  return { unique, debounceMs: Math.ceil(debounceMs), signal };
}
