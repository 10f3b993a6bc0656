import { WaggleError } from "../errors.js";
import type { Admission, EncodedJob } from "../tasks/connection.js";
import type { AppCore } from "../tasks/core.js";
import type { LocalTask } from "../tasks/definition.js";
import { type Priority, TASK_HEADER, WEIGHTS } from "../tasks/names.js";
import { type Clock, MemoryJob } from "./memory-job.js";

/** Ends a run whose handlers snooze or submit without end. */
const MAX_DELIVERIES = 50_000;

/** A job that can start when it is due. */
interface Runnable {
  readonly job: MemoryJob;
  readonly app: AppCore;
  readonly task: LocalTask;
  readonly weight: number;
}

/** The jobs of a TaskTester. It starts them by time, priority and order, and skips the time between them. */
export class MemoryQueues {
  readonly clock: Clock = { now: Date.now() };
  /** All jobs by ID, in the order of submission. */
  readonly jobs = new Map<string, MemoryJob>();

  readonly #apps: readonly AppCore[];
  /** The jobs that have not been seen to end, in the order of their queues. Those without a handler have no value. */
  readonly #open = new Map<MemoryJob, Runnable | undefined>();
  readonly #unique = new Map<string, MemoryJob>();
  readonly #running = new Set<Promise<void>>();

  constructor(apps: readonly AppCore[]) {
    this.#apps = apps;
  }

  /** Adds a job. */
  add(content: EncodedJob, delayMs = 0): MemoryJob {
    const job = new MemoryJob(content, delayMs, this.clock);
    this.jobs.set(job.id, job);
    this.#open.set(job, this.#runnable(job));
    return job;
  }

  /** Adds a job, unless its unique value is taken. */
  submit(content: EncodedJob, { unique, delayMs, debounceMs }: Admission): { job: MemoryJob; duplicate: boolean } {
    if (unique === undefined) {
      return { job: this.add(content, delayMs), duplicate: false };
    }

    const value = [splitQueue(content.queue).name, content.headers[TASK_HEADER], unique].join("\n");
    const holder = this.#unique.get(value);
    if (debounceMs === undefined && holder?.hasEnded === false) {
      return { job: holder, duplicate: true };
    }

    if (debounceMs !== undefined && holder?.state === "delayed") {
      if (holder.content.queue === content.queue && holder.content.key === content.key) {
        holder.content = content;
        holder.dueAt = this.clock.now + debounceMs;
        return { job: holder, duplicate: true };
      }
      holder.cancel();
    }

    const job = this.add(content, debounceMs ?? delayMs);
    this.#unique.set(value, job);
    return { job, duplicate: false };
  }

  /** Runs jobs until the condition holds, and throws if it never can. A handler may call this too. */
  async runUntil(isDone: () => boolean): Promise<void> {
    await this.run(Number.POSITIVE_INFINITY, isDone);
    if (isDone()) {
      return;
    }

    const stuck = [...this.#open].filter(([, runnable]) => runnable === undefined);
    const names = [...new Set(stuck.map(([job]) => job.task))].join(", ");
    throw new WaggleError(`the wait cannot end without a handler for ${names}; give the TaskTester an app with one`);
  }

  /** Runs the jobs that are due by a time, one after another, or fewer if the condition holds before. */
  async run(until: number, isDone = (): boolean => false): Promise<void> {
    for (let deliveries = 0; !isDone(); deliveries++) {
      if (deliveries === MAX_DELIVERIES) {
        throw new WaggleError(`jobs remain after ${MAX_DELIVERIES} deliveries; if they never end, use tester.advance`);
      }

      const next = this.#next(until);
      if (next !== undefined) {
        const running = next.job.run(next.app, next.task);
        this.#running.add(running);
        await running;
        this.#running.delete(running);
      } else if (this.#running.size > 0) {
        await Promise.race(this.#running);
      } else {
        return;
      }
    }
  }

  /** Returns the next job, and moves the clock to its time. */
  #next(until: number): Runnable | undefined {
    for (;;) {
      const due = this.#firstDue();
      if (due !== undefined) {
        return due;
      }

      const later = [...this.#open.keys()].filter((job) => job.dueAt > this.clock.now && job.dueAt <= until);
      if (later.length === 0) {
        return undefined;
      }
      this.clock.now = later.reduce((earliest, job) => Math.min(earliest, job.dueAt), until);

      // A delayed job takes its place in its key's order when it is due.
      for (const job of later.filter(({ state, dueAt }) => state === "delayed" && dueAt === this.clock.now)) {
        job.state = "ready";
        this.#open.delete(job);
        this.#open.set(job, this.#runnable(job));
      }
    }
  }

  #firstDue(): Runnable | undefined {
    const takenKeys = new Set<string>();
    let first: Runnable | undefined;

    for (const [job, runnable] of this.#open) {
      if (job.hasEnded) {
        this.#open.delete(job);
        continue;
      }

      const key = job.content.key && `${job.content.queue}\n${job.content.key}`;
      if (job.state === "delayed" || (key && takenKeys.has(key))) {
        continue;
      }
      if (key) {
        takenKeys.add(key);
      }

      const isDue = job.state !== "leased" && job.dueAt <= this.clock.now;
      if (isDue && runnable !== undefined && runnable.weight > (first?.weight ?? 0)) {
        first = runnable;
      }
    }
    return first;
  }

  #runnable(job: MemoryJob): Runnable | undefined {
    const { name, priority } = splitQueue(job.content.queue);
    for (const app of this.#apps) {
      const task = app.tasks.get(job.task);
      if (app.name === name && task !== undefined) {
        return { job, app, task, weight: WEIGHTS.get(priority) ?? 1 };
      }
    }
    return undefined;
  }
}

function splitQueue(queue: string): { name: string; priority: Priority } {
  const dot = queue.lastIndexOf(".");
  return { name: queue.slice(0, dot), priority: queue.slice(dot + 1) as Priority };
}
