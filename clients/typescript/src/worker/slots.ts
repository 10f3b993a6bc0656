import type { Loans } from "./loans.js";
import { Pace } from "./pace.js";
import { TIME_SLICE_MS } from "./runner.js";
import { Throttle, TICK_MS } from "./throttle.js";

/** Bounds the work of one round of grants, whatever the concurrency is. */
const MAX_GRANTED = 10_000;

/** What the slots need of a queue's scheduler. Sizes count messages, or with partition delivery partitions. */
export interface Source {
  readonly priority: number;
  readonly weight: number;
  /** The most slots that it may occupy. */
  readonly concurrency: number;
  /** The slots that it occupies. */
  readonly occupied: number;
  /** The slots that its waiting handlers have lent. They do not count as occupied. */
  readonly loans: Loans;
  /** The size of its runs that have not started. */
  readonly waitingSize: number;
  /** When it received the oldest of those, or infinity. */
  readonly waitingSince: number;
  /** Whether it expects more messages, and may fetch them. */
  readonly isBacklogged: boolean;
  /** The size of its running pop, unless that is a long poll. */
  readonly requested: number;
  /** What its next pop may ask for. */
  granted: number;
  /** Its balance in the weighted round-robin. */
  credit: number;
  /** Reports whether it works for this queue and group. */
  serves(queue: string, group: string): boolean;
  /** Hands back the runs that have waited too long. */
  handBackOverdue(): void;
  /** Starts its oldest waiting run. */
  startNext(): void;
  /** Sends the acks and the pop that are due, or ends if it has stopped. */
  proceed(): void;
  /** Notes that the event loop turns. */
  heartbeat(): void;
  /** Lets this many running handlers hold the event loop, counted from a time of the monotonic clock. */
  allowHold(handlers: number, from: number): void;
}

/**
 * Divides handler slots among the queues of a pool. A worker is a pool with one queue.
 *
 * Capacity is the free slots plus what the pace allows to be fetched early. It is granted to the sources that have a
 * backlog, and they pop what they were granted. An idle source waits in a long poll, and reserves nothing.
 *
 * Every change of state calls `advance`, and #step acts on all of them once per turn of the event loop, so handlers
 * that finish together share a request.
 */
export class Slots {
  readonly pace: Pace;
  readonly throttle = new Throttle(performance.now());

  readonly #concurrency: number;
  readonly #prefetches: boolean;
  readonly #ticker: NodeJS.Timeout;
  readonly #sources: Source[] = [];
  /** The sources by priority, the highest first. */
  #tiers: Source[][] = [];
  #isStepScheduled = false;

  /** Keeps the process alive until `close`, even if every handler waits for a plain promise. */
  constructor(concurrency: number, prefetches = true) {
    this.pace = new Pace(prefetches);
    this.#concurrency = concurrency;
    this.#prefetches = prefetches;
    this.#ticker = setInterval(() => this.#tick(), TICK_MS);
  }

  /** Lets the process exit. */
  close(): void {
    clearInterval(this.#ticker);
  }

  /** Adds a queue. */
  add(source: Source): void {
    this.#sources.push(source);

    const priorities = [...new Set(this.#sources.map(({ priority }) => priority))].sort((a, b) => b - a);
    this.#tiers = priorities.map((tier) => this.#sources.filter(({ priority }) => priority === tier));
    this.advance();
  }

  /** Schedules a step. */
  advance(): void {
    if (this.#isStepScheduled) {
      return;
    }

    this.#isStepScheduled = true;
    setImmediate(() => {
      this.#isStepScheduled = false;
      this.#step();
    });
  }

  /** Returns the slots without a handler. */
  free(): number {
    return this.#limit(this.#concurrency) - this.#occupied();
  }

  /** Reports whether any source works for this queue and group. */
  serves(queue: string, group: string): boolean {
    return this.#sources.some((source) => source.serves(queue, group));
  }

  /** Reports whether no handler runs or waits. */
  isEmpty(): boolean {
    return sum(this.#sources, (source) => source.occupied + source.loans.size) === 0;
  }

  /** Returns how much the source may pop now. */
  popSize(source: Source): number {
    if (this.#sources.length === 1) {
      return this.#headroom(source);
    }
    if (source.isBacklogged) {
      return source.granted;
    }

    // The slots that are free now may be taken when a long poll ends. Its message makes the source backlogged.
    if (!this.#prefetches) {
      return Math.min(1, this.#headroom(source));
    }

    // While others fill the pool, an idle source asks for one message, so that it can claim its share.
    const ahead = this.#sources.filter((other) => other.priority >= source.priority);
    const unused = this.#capacity() - sum(ahead, (other) => other.waitingSize);
    return Math.min(Math.max(unused, 1), this.#headroom(source));
  }

  #tick(): void {
    const wasThrottled = this.throttle.isOn;
    const now = performance.now();
    this.throttle.tick(now);
    this.#allowHold(Math.max(this.#occupied(), 1), now);
    for (const source of this.#sources) {
      source.heartbeat();
    }

    if (wasThrottled) {
      this.advance();
    }
  }

  #allowHold(handlers: number, from: number): void {
    for (const source of this.#sources) {
      source.allowHold(handlers, from);
    }
  }

  #step(): void {
    for (const source of this.#sources) {
      source.handBackOverdue();
      this.#returnSlots(source);
    }

    this.#grant();
    this.#startRuns();
    this.#grant(); // a key's run counts as one once it has started

    for (const source of this.#sources) {
      source.proceed();
    }
  }

  /** Handlers that have lent their slots get them back before any new one starts. */
  #returnSlots(source: Source): void {
    let hasReturned = source.loans.size > 0;
    while (hasReturned && this.free() > 0 && source.occupied < source.concurrency) {
      hasReturned = source.loans.returnSlot();
    }
  }

  #startRuns(): void {
    let now = performance.now();
    const sliceEnd = now + TIME_SLICE_MS;

    for (let source = this.#next(); source !== undefined; source = this.#next()) {
      this.#allowHold(this.#occupied() + 1, now);
      source.startNext();

      now = performance.now();
      if (now > sliceEnd) {
        this.advance();
        return;
      }
    }
  }

  /** Returns the source that may start a run. It keeps slots free for what higher priorities are fetching. */
  #next(): Source | undefined {
    let free = this.free();

    for (const peers of this.#tiers) {
      if (free <= 0) {
        return undefined;
      }

      const ready = peers.filter((source) => source.waitingSize > 0 && source.occupied < source.concurrency);
      if (ready.length > 0) {
        return ready.reduce((oldest, source) => (source.waitingSince < oldest.waitingSince ? source : oldest));
      }
      free -= sum(peers, (source) => Math.min(reserved(source), source.concurrency - source.occupied));
    }
    return undefined;
  }

  /** Hands out the unused capacity. What lower priorities hold does not count against higher ones. */
  #grant(): void {
    if (this.#sources.length === 1) {
      return;
    }

    let unused = Math.min(this.#capacity(), MAX_GRANTED);
    for (const peers of this.#tiers) {
      for (const source of peers) {
        source.granted = source.isBacklogged ? source.granted : 0;
        unused -= source.waitingSize + reserved(source);
      }

      const backlogged = peers.filter((source) => source.isBacklogged);
      unused -= this.#grantAmong(backlogged, unused);
    }
  }

  /** Grants up to an amount by smooth weighted round-robin, and returns how much the sources could take. */
  #grantAmong(peers: readonly Source[], amount: number): number {
    let left = amount;
    while (left > 0) {
      const takers = peers.filter((source) => this.#headroom(source) > 0);
      if (takers.length === 0) {
        break;
      }

      const chosen = chooseByWeight(takers);
      const share = takers.length === 1 ? Math.min(left, this.#headroom(chosen)) : 1;
      chosen.granted += share;
      left -= share;
    }
    return amount - left;
  }

  /** What the source's own concurrency allows it to fetch. */
  #headroom(source: Source): number {
    const limit = this.#limit(source.concurrency);
    return limit + this.pace.prefetch(limit) - source.occupied - source.waitingSize - reserved(source);
  }

  #capacity(): number {
    return this.free() + this.pace.prefetch(this.#limit(this.#concurrency));
  }

  #limit(concurrency: number): number {
    return this.throttle.isOn ? 1 : concurrency;
  }

  #occupied(): number {
    return sum(this.#sources, (source) => source.occupied);
  }
}

/** Takes one step of the round-robin. */
function chooseByWeight(takers: readonly Source[]): Source {
  for (const source of takers) {
    source.credit += source.weight;
  }

  const chosen = takers.reduce((best, source) => (source.credit > best.credit ? source : best));
  chosen.credit -= sum(takers, (source) => source.weight);
  return chosen;
}

function reserved(source: Source): number {
  return source.granted + source.requested;
}

function sum(sources: readonly Source[], amount: (source: Source) => number): number {
  return sources.reduce((total, source) => total + amount(source), 0);
}
