import { LeaseLostError } from "../errors.js";
import type { RawJson } from "../json.js";
import type { GroupApi } from "./api.js";
import type { LeaseAccess } from "./call.js";
import type { Settings } from "./options.js";
import { PendingProgress, type Place, placeKey } from "./progress.js";
import { SharedTime, type Standby, type Watched } from "./standby.js";
import type { Throttle } from "./throttle.js";

/** The share of its duration for which a lease is trusted, counted from when the request for it was sent. */
const TRUSTED_SHARE = 0.9;
const RENEWALS_PER_LEASE = 4;

/** The least time from a lease's last request to an early renewal, which carries progress. */
const PROGRESS_INTERVAL_MS = 500;
/** How late an early renewal may be before the standby thread sends it. */
const PROGRESS_LATE_MS = 100;
const NEVER = Number.POSITIVE_INFINITY;

/** What the leases of one queue share. */
export interface LeaseContext {
  readonly api: GroupApi;
  readonly settings: Settings;
  readonly standby: Standby;
  readonly throttle: Throttle;
}

/** When a request was sent. */
export interface Sent {
  /** A time of the monotonic clock. */
  readonly at: number;
  /** The throttle's `heldMs` at that time. */
  readonly heldMs: number;
}

/** A job whose handler runs. */
export interface RunningJob {
  readonly job: Place;
  /** Called when the job is cancelled. */
  readonly onCancelled: () => void;
  /** Called when the lease is lost. */
  readonly onLost: (reason: LeaseLostError) => void;
}

/**
 * The lease of one pop. It renews itself until all its messages are settled or it is lost. Renewals take the progress
 * of its jobs to the broker, and bring their cancellations back.
 */
export class Lease {
  readonly id: string;

  readonly #api: GroupApi;
  readonly #settings: Settings;
  readonly #standby: Standby;
  readonly #throttle: Throttle;
  /** When the last confirmed request was sent, by this thread or the standby thread. */
  readonly #renewedAt: SharedTime;
  /** The throttle's `heldMs` at this thread's last confirmed request. */
  #heldMsBefore: number;
  readonly #watched: Watched;
  /** The jobs whose handlers run. V8 would keep those that a Map has deleted until its next full collection. */
  readonly #running: RunningJob[] = [];
  /** The placeKey of each cancelled job. */
  readonly #cancelled = new Set<string>();
  readonly #progress = new PendingProgress();
  /** When this thread sent the pop or its last renewal. */
  #sentAt: number;
  /** When the next early renewal is due. */
  #progressAt = NEVER;
  /** Set if the last renewal failed. The next one has no progress, which may have been the cause. */
  #isFailing = false;
  #unsettled: number;
  #isLost = false;
  #hasEnded = false;
  #expiryTimer: NodeJS.Timeout | undefined;
  #renewalTimer: NodeJS.Timeout | undefined;
  #renewal: AbortController | undefined;

  /** The lease counts from when the pop was sent, plus a long poll's wait, because a response can be read late. */
  constructor(context: LeaseContext, id: string, messages: number, pop: Sent) {
    this.id = id;
    this.#api = context.api;
    this.#settings = context.settings;
    this.#standby = context.standby;
    this.#throttle = context.throttle;
    this.#unsettled = messages;
    this.#renewedAt = new SharedTime(pop.at);
    this.#heldMsBefore = pop.heldMs;
    this.#sentAt = pop.at;
    this.#watched = { leaseId: id, renewedAt: this.#renewedAt, onCancelled: (jobs) => this.#cancel(jobs) };

    this.#standby.watch(this.#watched, []);
    this.#scheduleExpiry();
    this.#scheduleRenewal();
  }

  /** Reports whether another worker may have the messages. It reads the clock, because timers can be late. */
  isLost(): boolean {
    if (!this.#hasEnded && performance.now() >= this.#trustedUntil()) {
      this.#expire();
    }
    return this.#isLost;
  }

  /** Reports whether a step, or a renewal of either thread, has found the job cancelled. */
  isCancelled(job: Place): boolean {
    this.#standby.receive();
    return this.#cancelled.size > 0 && this.#cancelled.has(placeKey(job));
  }

  /** Returns what the requests of a job's handler can do with this lease. */
  accessFor(job: Place): LeaseAccess {
    const refresh = (): void => {
      this.#standby.receive();
      this.isLost();
    };
    return { cancel: () => this.#cancel([job]), refresh };
  }

  /** Notes that a job's handler starts. Until `leave`, the job can report progress and be cancelled. */
  enter(running: RunningJob): void {
    this.#running.push(running);
  }

  /** Notes that a job's handler has ended or is abandoned. */
  leave(running: RunningJob): void {
    this.#running.splice(this.#running.indexOf(running), 1);
    if (!this.#progress.isEmpty) {
      this.#progress.delete(running.job);
    }
  }

  /** Has an early renewal carry a job's progress. This also works while the handler holds the event loop. */
  report(job: Place, value: RawJson): void {
    if (this.#hasEnded || !this.#running.some((running) => running.job === job)) {
      return;
    }
    if (job.offset === undefined) {
      this.#api.dropLog.note("progress", "it needs key or message delivery");
      return;
    }

    const now = performance.now();
    this.#progress.set(job, value);
    if (this.#progressAt === NEVER) {
      this.#progressAt = Math.max(now, this.#sentAt + PROGRESS_INTERVAL_MS);
      this.#scheduleRenewal();
    } else if (now > this.#progressAt + PROGRESS_LATE_MS && this.#standby.isOn && !this.#isFailing) {
      this.#standby.watch(this.#watched, this.#progress.next());
      this.#progressAt = now + PROGRESS_INTERVAL_MS;
      this.#scheduleRenewal();
    }
    this.#standby.receive();
  }

  /** Notes that some messages need the lease no longer. */
  settle(messages: number): void {
    this.#unsettled -= messages;
    if (this.#unsettled === 0) {
      this.#end();
    }
  }

  #trustedUntil(): number {
    return this.#renewedAt.get() + this.#settings.leaseMs * TRUSTED_SHARE;
  }

  #scheduleExpiry(): void {
    this.#expiryTimer = setTimeoutAt(this.#trustedUntil(), () => {
      if (!this.isLost()) {
        this.#scheduleExpiry();
      }
    });
  }

  /** A running renewal schedules the next one when it ends. */
  #scheduleRenewal(): void {
    if (this.#renewal !== undefined) {
      return;
    }

    const regularAt = this.#sentAt + this.#settings.leaseMs / RENEWALS_PER_LEASE;
    const dueAt = this.#isFailing ? regularAt : Math.min(regularAt, this.#progressAt);
    clearTimeout(this.#renewalTimer);
    this.#renewalTimer = setTimeoutAt(dueAt, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    const sentAt = performance.now();
    const heldMs = this.#throttle.heldMs(sentAt);
    const progress = this.#isFailing ? [] : this.#progress.next();
    this.#renewal = new AbortController();
    this.#sentAt = sentAt;
    this.#progressAt = sentAt + PROGRESS_INTERVAL_MS;

    try {
      const { success, cancelled } = await this.#api.extend(this.id, progress, this.#renewal.signal);
      this.#isFailing = false;
      if (!success) {
        this.#lose("the broker refused to renew it");
      } else {
        this.#renewedAt.set(Math.max(sentAt, this.#renewedAt.get()));
        this.#heldMsBefore = heldMs;
        this.#progress.confirm(progress);
        this.#cancel(cancelled ?? []);
      }
    } catch (error) {
      this.#isFailing = true;
      if (!this.#hasEnded) {
        this.#settings.logger.warn("lease not renewed; retrying", { error });
      }
    }

    this.#renewal = undefined;
    if (this.#progress.isEmpty) {
      this.#progressAt = NEVER;
    }
    if (!this.#hasEnded) {
      this.#standby.watch(this.#watched, []);
      this.#scheduleRenewal();
    }
  }

  #cancel(jobs: readonly Place[]): void {
    if (jobs.length === 0) {
      return;
    }

    for (const job of jobs) {
      this.#cancelled.add(placeKey(job));
    }
    for (const { job, onCancelled } of this.#running) {
      if (this.#cancelled.has(placeKey(job))) {
        onCancelled();
      }
    }
  }

  #expire(): void {
    const { leaseMs, logger } = this.#settings;
    const now = performance.now();
    if (!this.#throttle.isOn && this.#throttle.heldMs(now) - this.#heldMsBefore > leaseMs / 2) {
      logger.warn("a lease expired while the event loop was held; running one handler at a time until it is free", {});
      this.#throttle.turnOn(now, leaseMs);
    }

    this.#lose("it was not renewed in time; if brokers are reachable, raise leaseMs or do not block the event loop");
  }

  #lose(cause: string): void {
    if (this.#hasEnded) {
      return;
    }

    this.#isLost = true;
    this.#end();

    const reason = new LeaseLostError(`the lease is lost: ${cause}`);
    for (const { onLost } of this.#running) {
      onLost(reason);
    }
  }

  #end(): void {
    this.#hasEnded = true;
    this.#standby.release(this.id);
    clearTimeout(this.#expiryTimer);
    clearTimeout(this.#renewalTimer);
    this.#renewal?.abort();
  }
}

/**
 * Returns from when the lease of a long poll counts. If most of it may have passed since `start`, as after a delayed or
 * replayed response, it is renewed first. A refusal makes it count as expired.
 */
export async function confirmIfLate(
  { api, settings, throttle }: LeaseContext,
  leaseId: string,
  start: Sent,
  signal: AbortSignal,
): Promise<Sent> {
  const now = performance.now();
  if (now - start.at <= settings.leaseMs / 2) {
    return start;
  }

  const heldMs = throttle.heldMs(now);
  try {
    const { success } = await api.extend(leaseId, [], signal);
    return success ? { at: now, heldMs } : { ...start, at: Math.min(start.at, now - settings.leaseMs) };
  } catch {
    return start;
  }
}

/** Calls back at a time of the monotonic clock. */
export function setTimeoutAt(time: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(callback, Math.max(Math.ceil(time - performance.now()), 1));
}
