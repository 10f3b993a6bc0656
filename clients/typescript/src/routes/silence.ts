// Tells a frozen broker from a slow one. It is part of the state machine in table.ts.
//
// A check sends a probe, then a second one with probes of other routes. Only if one of those answers, and this route
// still does not, is it silent. Any response on the route ends the check.

/** For how long a request may wait on a route without any response before a check begins. */
export const QUIET_MS = 700;
/** The time limit of a probe. */
export const PROBE_TIMEOUT_MS = 3000;

const STAGE_MS = 500;
/** A route gets this many times as long as another one took to answer. */
const SLOWNESS_FACTOR = 3;

/** A request that waits for its response. */
export interface Waiter {
  /** The earliest time at which it may be given up. */
  readonly patientUntil: number;
  /** Gives it up. Only the driver calls this. */
  readonly abandon: () => void;
}

/** What a check needs next: a probe, another with probes of other routes, or the end of a silent route. */
export type CheckStep = "probe" | "compare" | "silent";

interface Check {
  stage: "new" | "probing" | "comparing" | "compared";
  dueAt: number;
  /** When the other routes were probed. */
  comparedAt: number;
}

/** The requests that wait on one route, and their shared check. */
export class SilenceWatch {
  readonly #waiters = new Set<Waiter>();
  /** The waiters at the last verdict that are too patient to have left. */
  readonly #condemned = new Set<Waiter>();
  #quietSince = 0;
  #check: Check | undefined;

  /** Whether any request waits. */
  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /** Whether a check is running. */
  get isChecking(): boolean {
    return this.#check !== undefined;
  }

  /** When `step` or `takeAbandoned` next has a result. */
  get dueAt(): number {
    let dueAt = this.#stepAt;
    for (const waiter of this.#condemned) {
      dueAt = Math.min(dueAt, waiter.patientUntil);
    }
    return dueAt;
  }

  get #stepAt(): number {
    return this.#check?.dueAt ?? (this.hasWaiters ? this.#quietSince + QUIET_MS : Number.POSITIVE_INFINITY);
  }

  /** Notes that a request is sent. */
  add(waiter: Waiter, now: number): void {
    if (!this.hasWaiters) {
      this.#quietSince = now;
    }
    this.#waiters.add(waiter);
  }

  /** Notes that a request waits no longer. */
  delete(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#condemned.delete(waiter);
  }

  /** Ends the check, and takes back an earlier verdict for the requests that still wait. */
  noteResponse(now: number): void {
    this.#quietSince = now;
    this.#check = undefined;
    if (this.#condemned.size > 0) {
      this.#condemned.clear();
    }
  }

  /** Begins a check, unless one is running. */
  suspect(now: number): void {
    this.#check ??= { stage: "new", dueAt: now, comparedAt: now };
  }

  /** Notes that another route has answered a probe. */
  noteOtherAnswer(sentAt: number, now: number): void {
    if (this.#check?.stage === "comparing" && sentAt >= this.#check.comparedAt) {
      this.#check.stage = "compared";
      this.#check.dueAt = now + Math.max(STAGE_MS, SLOWNESS_FACTOR * (now - sentAt));
    }
  }

  /** Leaves out a time in which this process could not read responses. */
  postpone(heldMs: number, now: number): void {
    this.#quietSince = Math.min(this.#quietSince + heldMs, now);
    if (this.#check !== undefined) {
      this.#check.dueAt += heldMs;
    }
  }

  /** Advances the check, and returns what is due. */
  step(now: number): CheckStep | undefined {
    if (now < this.#stepAt) {
      return undefined;
    }

    switch (this.#check?.stage ?? "new") {
      case "new":
        this.#check = { stage: "probing", dueAt: now + STAGE_MS, comparedAt: now };
        return "probe";
      case "probing":
        this.#check = { stage: "comparing", dueAt: now + PROBE_TIMEOUT_MS, comparedAt: now };
        return "compare";
      case "comparing":
        // No route answers, so the cause may be this machine or its network.
        this.#check = undefined;
        this.#quietSince = now;
        return undefined;
      case "compared":
        return "silent";
    }
  }

  /** Applies a verdict of silence to the requests that wait now. */
  condemn(now: number): void {
    this.#check = undefined;
    this.#quietSince = now;
    for (const waiter of this.#waiters) {
      this.#condemned.add(waiter);
    }
  }

  /** Removes and returns the condemned requests that have waited long enough. */
  takeAbandoned(now: number): Waiter[] {
    const abandoned = [...this.#condemned].filter((waiter) => now >= waiter.patientUntil);
    for (const waiter of abandoned) {
      this.delete(waiter);
    }
    return abandoned;
  }
}
