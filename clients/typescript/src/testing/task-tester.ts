import { InvalidRequestError } from "../errors.js";
import type { JobState } from "../handle/status.js";
import { parseJson } from "../json.js";
import type { Kv } from "../kv.js";
import type { App } from "../tasks/app.js";
import { ArgsCodec } from "../tasks/args.js";
import { AppCore, cores } from "../tasks/core.js";
import type { DeliveredTaskJob } from "../tasks/definition.js";
import { origins, type Task } from "../tasks/task.js";
import type { ResultOf } from "../tasks/types.js";
import { checkHandler } from "../worker/options.js";
import { MemoryBroker } from "./memory-broker.js";
import { MemoryQueues } from "./memory-queues.js";

/** A job that a TaskTester has received. */
export interface TestedJob<Args = unknown, Result = unknown> {
  /** The task's name. */
  readonly task: string;
  /** The arguments, encoded and decoded. */
  readonly args: Args;
  /** The queue, whose name ends with the priority. */
  readonly queue: string;
  /** The key, if the job has one. */
  readonly key: string | undefined;
  /** The headers, after middleware. */
  readonly headers: Readonly<Record<string, string>>;
  /** Where the job stands. */
  readonly state: JobState;
  /** How many calls of its handler have ended, other than with a suspension. */
  readonly attempts: number;
  /** The result of a completed job, encoded and decoded. */
  readonly result: Result | undefined;
  /** The last error of a job that has not completed. */
  readonly error: string | undefined;
}

/**
 * Runs the tasks and flows of apps in memory, with their validation, middleware and retries. Jobs run during `drain`,
 * `advance`, and the `wait` or `result` of a handle. Delays, back-offs, sleeps, rates, holds, the `timeoutMs` of a wait
 * and the expiry of keys and signals pass on a simulated clock, and a task's timeout on the real one. Schedules do not
 * fire, and `submitIn` ignores its transaction.
 */
export class TaskTester {
  readonly #apps: AppCore[];
  readonly #queues: MemoryQueues;
  readonly #broker: MemoryBroker;

  /**
   * Takes over the apps until `close`, and the key-value store of the clients that they were given. A second app with
   * the same name can supply the handlers of remote tasks.
   */
  constructor(app: App, ...others: App[]) {
    this.#apps = [app, ...others].map(freeCoreOf);
    this.#queues = new MemoryQueues(this.#apps);
    this.#broker = new MemoryBroker(this.#queues);

    for (const core of this.#apps) {
      core.testConnection = this.#broker.connect(core);
      if (core.givenClient !== undefined) {
        this.#broker.serveKv(core.givenClient);
      }
    }
  }

  /**
   * Gives a remote task a handler, or replaces that of a local one, until `close`. It gets the arguments as JSON has
   * decoded them, and runs outside the app's middleware, as another program would.
   */
  stub<Args, Result>(
    task: Task<Args, Result>,
    handler: (args: ResultOf<Args>, job: DeliveredTaskJob) => Result | Promise<Result>,
  ): void {
    const origin = origins.get(task);
    if (origin === undefined || !this.#apps.includes(origin.app)) {
      throw new InvalidRequestError("stub needs a task of an app that this TaskTester has; pass the app to it too");
    }
    checkHandler(handler);

    const { app, definition } = origin;
    const args = new ArgsCodec(definition.name, undefined);
    const program = new AppCore(app.name, {});
    program.testConnection = app.testConnection;
    program.tasks.set(definition.name, { ...definition, args, handler });
    this.#queues.prefer(program);
  }

  /** Returns a namespace of the key-value store in memory, as `client.kv` does for the clients of the apps. */
  kv<T = unknown>(namespace: string): Kv<T> {
    return this.#broker.kv(namespace);
  }

  /** Lists all jobs, or those with a task's name, in order. A flow's jobs appear when their stage starts. */
  jobs<Args = unknown, Result = unknown>(task?: Task<Args, Result>): TestedJob<ResultOf<Args>, Result>[] {
    const jobs = [...this.#queues.jobs.values()].filter((job) => task === undefined || job.task === task.name);
    return jobs.map(({ task, content, state, attempts, result, error }) => ({
      task,
      args: parseJson(content.payload.text) as ResultOf<Args>,
      queue: content.queue,
      key: content.key,
      headers: content.headers,
      state,
      attempts: attempts.length,
      result: result && (parseJson(result.text) as Result),
      error,
    }));
  }

  /**
   * Runs every job that has a handler to its end, however late it is due. A failed job does not make it throw. A wait
   * for a signal that has not been sent times out; to stop at it, use `advance(0)`.
   */
  drain(): Promise<void> {
    return this.#queues.run(Number.POSITIVE_INFINITY);
  }

  /** Moves the simulated clock, and runs the jobs that are due by then. */
  async advance(ms: number): Promise<void> {
    if (!(Number.isFinite(ms) && ms >= 0)) {
      throw new InvalidRequestError("advance takes a number of milliseconds from 0");
    }

    const { clock } = this.#queues;
    const until = clock.now + ms;
    await this.#queues.run(until);
    clock.now = Math.max(clock.now, until);
  }

  /** Cancels the remaining jobs, and gives the apps their own clients back. It is idempotent. */
  close(): void {
    this.#broker.close();
    for (const core of this.#apps.splice(0)) {
      core.testConnection = undefined;
    }
  }
}

function freeCoreOf(app: App): AppCore {
  const core = cores.get(app);
  if (core === undefined) {
    throw new InvalidRequestError("expected an App of waggle/tasks; create one with new App(name)");
  }
  if (core.testConnection !== undefined) {
    throw new InvalidRequestError(`app ${core.name} already has a TaskTester; close that one first`);
  }
  return core;
}
