import { AsyncLocalStorage } from "node:async_hooks";
import { WaggleError } from "../errors.js";
import type { Admission, EncodedJob } from "../tasks/connection.js";
import type { AppCore } from "../tasks/core.js";
import type { LocalTask } from "../tasks/definition.js";
import { type Priority, TASK_HEADER, WEIGHTS } from "../tasks/names.js";
import { type Clock, MemoryJob } from "./memory-job.js";
import { MemoryLimits } from "./memory-limits.js";

/** Ends a run whose handlers snooze or submit without end. */
const MAX_DELIVERIES = 50_000;

/** In a handler, its job and those whose waits have started it. */
const callers = new AsyncLocalStorage<readonly MemoryJob[]>();

/** A job that can start when it is due. */
interface Runnable {
  readonly job: MemoryJob;
  readonly app: AppCore;
  readonly task: LocalTask;
  readonly weight: number;
}

/** The jobs that are due. */
interface Due {
  /** The one to start, if any can. */
  readonly first: Runnable | undefined;
  /** When a rate or a hold next admits one of the others, or infinity. */
  readonly roomAt: number;
}

/** What only one unfinished job can have. */
interface UniqueValue {
  readonly app: string;
  readonly task: string | undefined;
  readonly unique: string;
}

/** The jobs of a TaskTester. It starts them by time, limits, priority and order, and skips the time between them. */
export class MemoryQueues {
  readonly clock: Clock = { now: Date.now() };
  /** All jobs by ID, in the order of submission. */
  readonly jobs = new Map<string, MemoryJob>();
  readonly limits: MemoryLimits;

  /** The first app that has a handler runs the job. */
  readonly #apps: AppCore[];
  /** The jobs that have not been seen to end, in the order of their queues. Those without a handler have no value. */
  readonly #open = new Map<MemoryJob, Runnable | undefined>();
  readonly #unique = new Map<string, MemoryJob>();
  readonly #running = new Map<Promise<void>, MemoryJob>();

  constructor(apps: readonly AppCore[]) {
    this.#apps = [...apps];
    this.limits = new MemoryLimits(this.#apps, this.clock);
  }

  /** Prefers an app's handlers to all others, also for the jobs that are waiting. */
  prefer(app: AppCore): void {
    this.#apps.unshift(app);
    for (const job of this.#open.keys()) {
      this.#open.set(job, this.#runnable(job));
    }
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

    const value = uniqueKey({ app: splitQueue(content.queue).name, task: content.headers[TASK_HEADER], unique });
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

  /** Returns the unfinished job with a unique value. */
  find(value: UniqueValue): MemoryJob | undefined {
    const job = this.#unique.get(uniqueKey(value));
    return job?.hasEnded ? undefined : job;
  }

  /**
   * Runs jobs until the condition holds or the simulated time has passed, which may be infinite. It throws if only a
   * missing handler could end the wait. A handler may call this too.
   */
  async runUntil(isDone: () => boolean, timeoutMs: number): Promise<void> {
    const until = this.clock.now + timeoutMs;
    await this.run(until, isDone);
    if (isDone()) {
      return;
    }

    const open = [...this.#open].filter(([job]) => !job.hasEnded);
    const stuck = open.filter(([, runnable]) => runnable === undefined).map(([job]) => job.task);
    const hasLaterJobs = open.some(([job]) => job.dueAt > until && !job.awaitsChild);
    const hasHeldJobs = Number.isFinite(this.#due().roomAt);
    if (stuck.length > 0 && !hasLaterJobs && !hasHeldJobs) {
      const names = [...new Set(stuck)].join(", ");
      throw new WaggleError(`the wait cannot end without a handler for ${names}; give it one with tester.stub`);
    }
    if (Number.isFinite(until)) {
      this.clock.now = Math.max(this.clock.now, until);
    }
  }

  /** Runs the jobs that are due by a time, one after another, or fewer if the condition holds before. */
  async run(until: number, isDone = (): boolean => false): Promise<void> {
    for (let deliveries = 0; !isDone(); deliveries++) {
      if (deliveries === MAX_DELIVERIES) {
        throw new WaggleError(`jobs remain after ${MAX_DELIVERIES} deliveries; if they never end, use tester.advance`);
      }

      const next = this.#next(until);
      if (next !== undefined) {
        await this.#deliver(next);
        continue;
      }

      // The handlers that wait for this run cannot end before its time limit does.
      const waiting = Number.isFinite(until) ? (callers.getStore() ?? []) : [];
      const others = [...this.#running].filter(([, job]) => !waiting.includes(job));
      if (others.length === 0) {
        return;
      }
      await Promise.race(others.map(([running]) => running));
    }
  }

  async #deliver(runnable: Runnable): Promise<void> {
    const { job, app, task } = runnable;
    this.limits.take(runnable);

    const running = callers.run([...(callers.getStore() ?? []), job], () => job.run(app, task));
    this.#running.set(running, job);
    await running;
    this.#running.delete(running);
  }

  /** Returns the next job, and moves the clock to its time. */
  #next(until: number): Runnable | undefined {
    for (;;) {
      const { first, roomAt } = this.#due();
      if (first !== undefined) {
        return first;
      }

      const later = [...this.#open.keys()].filter((job) => job.dueAt > this.clock.now && job.dueAt <= until);
      const getsRoom = Number.isFinite(roomAt) && roomAt <= until;

      // A test that lacks a child's handler should learn that, and not see the parent time out after 90 days.
      if (!getsRoom && later.every((job) => job.awaitsChild && !Number.isFinite(until))) {
        return undefined;
      }
      this.clock.now = later.reduce((earliest, job) => Math.min(earliest, job.dueAt), Math.min(roomAt, until));

      for (const job of later.filter(({ dueAt }) => dueAt === this.clock.now)) {
        if (job.state === "delayed") {
          job.state = "ready";
          this.#moveToEnd(job);
        }
        job.wake();
      }
    }
  }

  /** A delayed job takes its place in its key's order when it is due. A suspended one keeps its place. */
  #moveToEnd(job: MemoryJob): void {
    this.#open.delete(job);
    this.#open.set(job, this.#runnable(job));
  }

  #due(): Due {
    // A woken job comes before the later jobs of its key, but must wait for one that runs.
    const running = [...this.#running.values()].filter((job) => job.state === "leased");
    const takenKeys = new Set(running.map(keyOf));
    let first: Runnable | undefined;
    let roomAt = Number.POSITIVE_INFINITY;

    for (const [job, runnable] of this.#open) {
      if (job.hasEnded) {
        this.#open.delete(job);
        continue;
      }

      const key = keyOf(job);
      if (job.state === "delayed" || job.state === "suspended" || (key && takenKeys.has(key))) {
        continue;
      }
      if (key) {
        takenKeys.add(key);
      }

      const isDue = job.state !== "leased" && job.dueAt <= this.clock.now;
      if (!isDue || runnable === undefined) {
        continue;
      }

      const startsAt = this.limits.roomAt(runnable);
      if (startsAt > this.clock.now) {
        roomAt = Math.min(roomAt, startsAt);
      } else if (first === undefined || this.#overtakes(runnable, first)) {
        first = runnable;
      }
    }
    return { first, roomAt };
  }

  #overtakes(job: Runnable, earlier: Runnable): boolean {
    return job.weight === earlier.weight ? this.limits.goesBefore(job, earlier) : job.weight > earlier.weight;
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

function uniqueKey({ app, task, unique }: UniqueValue): string {
  return [app, task, unique].join("\n");
}

/** Returns the job's key with its queue, or an empty string if it has none. */
function keyOf({ content }: MemoryJob): string {
  return content.key ? `${content.queue}\n${content.key}` : "";
}

/** Returns the app's name and the priority of a queue. */
export function splitQueue(queue: string): { name: string; priority: Priority } {
  const dot = queue.lastIndexOf(".");
  return { name: queue.slice(0, dot), priority: queue.slice(dot + 1) as Priority };
}
