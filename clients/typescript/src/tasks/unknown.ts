import { printable } from "../refusal.js";
import type { Job } from "../worker/job.js";
import type { Logger } from "../worker/log.js";
import { DeadLetter, HandBack } from "../worker/outcomes.js";

const MINUTE_MS = 60_000;
const MIN_DELAY_MS = 1000;
const MAX_DELAY_MS = MINUTE_MS;
const WARNING_INTERVAL_MS = MINUTE_MS;
const OLD_AFTER_MS = 24 * 60 * MINUTE_MS;
const GRACE_MS = 10 * MINUTE_MS;
/** A job that has not come back for this long was probably taken by another worker. */
const STALE_AFTER_MS = 60 * MINUTE_MS;
const MAX_OLD_JOBS = 10_000;

/**
 * Decides about the jobs whose task a worker does not know, which is normal during a deploy. Age alone does not
 * dead-letter one: it may have waited in a backlog, or be between the retries of a worker that knows it.
 */
export class UnknownTasks {
  readonly #logger: Logger;
  /** When each attempt of an old job was first and last returned. The least recently returned comes first. */
  readonly #old = new Map<string, { firstAt: number; lastAt: number }>();
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Returns what the handler should throw. `now` is the wall clock. */
  verdict(name: string, job: Job, now: number): HandBack | DeadLetter {
    const task = printable(name);
    const ageMs = now - job.createdAt.getTime();
    if (ageMs >= OLD_AFTER_MS && this.#hasOutlastedGrace(job, now)) {
      return new DeadLetter(
        `task ${task} is still unknown after a day; start a worker that has it, and replay the job`,
      );
    }

    if (now - this.#warnedAt >= WARNING_INTERVAL_MS) {
      this.#warnedAt = now;
      this.#logger.warn("unknown task; leaving its jobs to another worker", { task, queue: job.queue });
    }
    return new HandBack(Math.min(Math.max(ageMs / 2, MIN_DELAY_MS), MAX_DELAY_MS));
  }

  /** Notes a delivery of an old job, and reports whether this worker has returned its attempt for long enough. */
  #hasOutlastedGrace(job: Job, now: number): boolean {
    this.#evictStale(now);

    const key = `${job.id}/${job.attempt}`;
    const firstAt = this.#old.get(key)?.firstAt ?? now;
    this.#old.delete(key);
    if (now - firstAt >= GRACE_MS) {
      return true;
    }

    // If live entries were evicted, no job of a larger backlog would ever reach the end of its grace.
    if (this.#old.size < MAX_OLD_JOBS) {
      this.#old.set(key, { firstAt, lastAt: now });
    }
    return false;
  }

  #evictStale(now: number): void {
    for (const [key, { lastAt }] of this.#old) {
      if (now - lastAt < STALE_AFTER_MS) {
        return;
      }
      this.#old.delete(key);
    }
  }
}
