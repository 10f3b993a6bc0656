import { checkName, checkOptions, likelyName, unknownOption } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import type { CallOptions } from "../transport.js";
import { checkHandler } from "../worker/options.js";
import { AppCore, type AppOptions, cores } from "./core.js";
import {
  type DeliveredTaskHandler,
  define,
  type OptionsBy,
  REMOTE_OPTIONS,
  type RemoteTaskOptions,
} from "./definition.js";
import { Flow, type JobResult, type StageJobs, type StageResult } from "./flow.js";
import { FlowApi } from "./flow-api.js";
import { FlowHandle } from "./flow-handle.js";
import { type JobFilter, type ListedJob, listJobs, queryOf } from "./job-list.js";
import type { Limit } from "./limit.js";
import { forgetSignal, sendSignal } from "./messages.js";
import type { Middleware } from "./middleware.js";
import { LimitHandle, type NamedLimit } from "./named-limit.js";
import type { ArgsSchema } from "./schema.js";
import { Task } from "./task.js";
import type { ArgumentName, NoArgs, ResultOf, Unchanged } from "./types.js";
import { TaskWorker, type TaskWorkerOptions } from "./worker.js";

type AnyHandler = DeliveredTaskHandler<never, unknown>;

/**
 * A set of tasks that share the queues `NAME.high`, `NAME.normal` and `NAME.low`. It needs no closing.
 *
 * ```ts
 * const app = new App("shop");
 * const resize = app.task("resize", { retries: 5 }, (args: { photo: string }) => args.photo.toUpperCase());
 *
 * await resize.submit({ photo: "a" }); // in the sender
 * await app.worker().run(); // in the worker
 * ```
 */
export class App {
  /** The app's name. */
  readonly name: string;
  readonly #core: AppCore;

  /** Checks the arguments. It does not connect: the first submit or worker creates the queues. */
  constructor(name: string, options: AppOptions = {}) {
    this.name = name;
    this.#core = new AppCore(name, options);
    cores.set(this, this.#core);
  }

  /** Defines a task whose types are those of its handler. */
  task<Args extends object | NoArgs = NoArgs, Result = void>(
    name: string,
    handler: DeliveredTaskHandler<Args, Result>,
  ): Task<Unchanged<Args>, ResultOf<Awaited<Result>>>;
  /** Defines a task with a schema. Senders pass the schema's input, and the handler gets its output. */
  task<Input, Args, Result>(
    name: string,
    options: OptionsBy<ArgumentName<NoInfer<Input>>> & { args: ArgsSchema<Input, Args> },
    handler: DeliveredTaskHandler<Args, Result>,
  ): Task<Input, ResultOf<Awaited<Result>>>;
  /** Defines a task with options, whose types are those of its handler. */
  task<Args extends object | NoArgs = NoArgs, Result = void>(
    name: string,
    options: OptionsBy<ArgumentName<NoInfer<Args>>> & { args?: undefined },
    handler: DeliveredTaskHandler<Args, Result>,
  ): Task<Unchanged<Args>, ResultOf<Awaited<Result>>>;
  task(name: string, ...rest: [AnyHandler] | [OptionsBy<string>, AnyHandler]): Task<never, unknown> {
    const [options, handler] = rest.length === 2 ? rest : [{}, rest[0]];
    if (typeof handler !== "function") {
      throw new InvalidRequestError(`task ${name} has no handler; pass it last, or use app.remoteTask`);
    }
    checkHandler(handler);
    const definition = define(this.#core, name, options, handler);
    if (this.#core.tasks.has(name)) {
      throw new InvalidRequestError(`app ${this.name} already has a task ${name}; give each task its own name`);
    }

    this.#core.tasks.set(name, { ...definition, handler });
    this.#core.limits.use(definition.limits);
    return new Task(this.#core, definition);
  }

  /** Describes a task whose handler is in another program, in any language. This app's workers leave its jobs alone. */
  remoteTask<Args extends object | NoArgs = NoArgs, Result = unknown>(
    name: string,
    options: RemoteTaskOptions<Args, unknown, ArgumentName<Args>> = {},
  ): Task<Args, Result> {
    checkOptions(options, REMOTE_OPTIONS);
    const definition = define(this.#core, name, options);

    this.#core.limits.use(definition.limits);
    return new Task(this.#core, definition);
  }

  /**
   * Declares one budget for all tasks of the app that have it as their `limit`, in any program. Workers state it when
   * they start, and the numbers of the latest apply.
   */
  limit<By extends string = never>(name: string, limit: Limit<By>): NamedLimit<By>;
  /** Returns a handle that changes a limit which workers declare. A task's own limit has the task's name. */
  limit(name: string): LimitHandle;
  limit(name: string, ...rest: [] | [Limit]): LimitHandle {
    if (rest.length === 0) {
      return new LimitHandle(this.#core, checkName("a limit's name", name));
    }
    return this.#core.limits.declare(name, rest[0]);
  }

  /** Begins a flow with one job or a collection. The jobs may be of any app on the same brokers and tenant. */
  flow<Jobs extends StageJobs>(jobs: Jobs, ...extra: []): Flow<StageResult<Jobs>, JobResult<Jobs>> {
    return new Flow(this.#core, []).andThen(jobs, ...extra);
  }

  /** Restores the handle of a flow from its ID, without a request. */
  flowHandle<Result = unknown, Item = unknown>(id: string): FlowHandle<Result, Item> {
    return new FlowHandle(new FlowApi(this.#core.connection.transport, id), false);
  }

  /**
   * Finds the app's jobs while their message or dead letter is kept: delayed ones by due time, then the others newest
   * first. It reads pages as the loop proceeds. Jobs in an outbox, a spool or an unstarted stage are not listed.
   */
  jobs<Args = unknown, Result = unknown>(
    filter: JobFilter<Args, Result> = {},
  ): AsyncIterableIterator<ListedJob<ResultOf<Args>, Result>> {
    const query = queryOf(this.name, filter);
    const rows = listJobs(this.#core.connection.transport, query, filter.signal);
    return rows as AsyncIterableIterator<ListedJob<ResultOf<Args>, Result>>;
  }

  /**
   * Sends up to 4 MiB of JSON to every `job.waitFor` of this name that is pending or begins within seven days. The
   * first value wins: it resolves to false if the name already has one. It retries as a submit does.
   */
  signal(name: string, value?: unknown, options: CallOptions = {}): Promise<boolean> {
    return sendSignal(this.#core, name, value, options);
  }

  /** Removes a signal, so that its name can get another value, and reports whether it had one. Ended waits keep it. */
  forgetSignal(name: string, options: CallOptions = {}): Promise<boolean> {
    return forgetSignal(this.#core, name, options);
  }

  /** Adds middleware for all tasks, inside any that was added before. */
  use(middleware: Middleware): void {
    const methods = [middleware?.send, middleware?.handle].filter((method) => method !== undefined);
    if (methods.length === 0 || methods.some((method) => typeof method !== "function")) {
      throw new InvalidRequestError("middleware must be an object with send(job, next), handle(job, next) or both");
    }

    // Middleware may have members of its own, so only a function that resembles a missing method is a mistake.
    const missing = (["send", "handle"] as const).filter((method) => middleware[method] === undefined);
    for (const [name, value] of Object.entries(middleware)) {
      if (typeof value === "function" && likelyName(name, missing) !== undefined) {
        throw unknownOption(name, missing);
      }
    }
    this.#core.middleware.push(middleware);
  }

  /** Returns a worker for the tasks that are defined so far. Nothing happens until its `run`. */
  worker(options: TaskWorkerOptions = {}): TaskWorker {
    return new TaskWorker(this.#core, options);
  }
}
