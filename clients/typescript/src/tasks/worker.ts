import { checkOptions } from "../check.js";
import { onAbort } from "../wait.js";
import { GroupApi } from "../worker/api.js";
import { Engine } from "../worker/engine.js";
import type { DeliveredJob } from "../worker/job.js";
import { check, DEFAULT_CONCURRENCY, type Settings, settingsOf, type WorkerOptions } from "../worker/options.js";
import { DeadLetter } from "../worker/outcomes.js";
import type { RunOptions } from "../worker/worker.js";
import type { AppCore } from "./core.js";
import type { LocalTask } from "./definition.js";
import { GROUP, TASK_HEADER, WEIGHTS } from "./names.js";
import { Registration } from "./registration.js";
import { taskDigests } from "./routing.js";
import type { runTask } from "./run.js";
import { UnknownTasks } from "./unknown.js";

/** The options of `App.worker`. The three queues share `concurrency`, and each has its own `maxBytes`. */
export type TaskWorkerOptions = Pick<WorkerOptions, "concurrency" | "maxBytes" | "leaseMs" | "stopTimeoutMs">;

/** Runs the tasks of an app, with one pool for its three queues. Get one from `app.worker`. */
export class TaskWorker {
  readonly #app: AppCore;
  readonly #tasks: ReadonlyMap<string, LocalTask>;
  readonly #unknown: UnknownTasks;
  readonly #engine: Engine;
  readonly #stop = new AbortController();
  /** Set before the first job. A process that only submits need not load it. */
  #runTask!: typeof runTask;
  #running: Promise<void> | undefined;

  constructor(app: AppCore, options: TaskWorkerOptions) {
    checkOptions(options, { concurrency: true, maxBytes: true, leaseMs: true, stopTimeoutMs: true });
    check(app.tasks.size > 0, `app ${app.name} has no task with a handler; define or import its tasks first`);

    this.#app = app;
    this.#tasks = new Map(app.tasks);
    this.#unknown = new UnknownTasks(app.logger);

    // A limit counts leases. A job that waits for a slot would use it up, and then start together with later ones.
    const prefetches = [...this.#tasks.values()].every((task) => task.limits.length === 0);
    this.#engine = new Engine(options.concurrency ?? DEFAULT_CONCURRENCY, prefetches);

    const handler = (job: DeliveredJob): Promise<void> => this.#dispatch(job);
    for (const [priority, weight] of WEIGHTS) {
      const settings = this.#settingsOf(app.queue(priority), options);
      const api = new GroupApi(app.connection.transport, settings);
      this.#engine.queues.push({ api, settings, handler, priority: 0, weight });
    }
  }

  /**
   * Creates the app's queues and schedules, registers its tasks and limits, and then works as `Worker.run` does. It
   * outlasts outages throughout. It rejects if the brokers are too old for a limit, or their upgrade is not finalized.
   */
  async run(options: RunOptions = {}): Promise<void> {
    checkOptions(options, { signal: true });
    check(this.#running === undefined, "run has already been called; create another worker with app.worker()");

    const stopListening = onAbort(options.signal, () => this.#stop.abort());
    if (options.signal?.aborted) {
      this.#stop.abort();
    }

    this.#running = this.#work().finally(stopListening);
    await this.#running;
  }

  /** Stops as `Worker.stop` does. It never rejects, and a handler must not await it. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled([this.#running]);
  }

  #settingsOf(queue: string, options: TaskWorkerOptions): Settings {
    const timeouts = [...this.#tasks.values()].map((task) => task.rules.handlerTimeoutMs);
    return {
      ...settingsOf(queue, { ...options, group: GROUP, logger: this.#app.logger }),
      // The thread that renews leases cannot tell which handler holds the event loop.
      handlerTimeoutMs: Math.max(...timeouts),
      taskDigests: taskDigests([...this.#tasks.keys()]),
      rulesOf: (headers) => this.#tasks.get(headers[TASK_HEADER] ?? "")?.rules,
    };
  }

  async #work(): Promise<void> {
    const { name, connection, logger } = this.#app;
    const tasks = [...this.#tasks.values()];
    const schedules = tasks.flatMap((task) => task.schedule ?? []);
    const registration = new Registration(name, tasks, connection.transport, logger);

    this.#runTask = (await import("./run.js")).runTask;
    await connection.declaration.forWorker(schedules, this.#stop.signal);
    try {
      await registration.start(this.#stop.signal);
      await this.#engine.run(this.#stop.signal);
    } finally {
      await registration.stop();
    }
  }

  #dispatch(job: DeliveredJob): Promise<void> {
    const name = job.headers[TASK_HEADER];
    if (!name) {
      throw new DeadLetter(`the message names no task; send it with task.submit, or set the header ${TASK_HEADER}`);
    }

    const task = this.#tasks.get(name);
    if (task === undefined) {
      throw this.#unknown.verdict(name, job, Date.now());
    }
    return this.#runTask(this.#app, task, job, this.#stop.signal);
  }
}
