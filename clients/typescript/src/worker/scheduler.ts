import { WaggleError } from "../errors.js";
import { ResponseTimeout } from "../timeout.js";
import { onAbort } from "../wait.js";
import { AckQueue, hasLargeResult, type PendingAck } from "./acks.js";
import { type Cancellation, type Exchange, type GroupApi, isPermanent, type PopLimits } from "./api.js";
import { Budget } from "./budget.js";
import { ABANDON_AFTER_MS } from "./call.js";
import { MESSAGE_OVERHEAD } from "./compact.js";
import type { DeliveredHandler } from "./job.js";
import { confirmIfLate, Lease, type LeaseContext, type Sent, setTimeoutAt } from "./lease.js";
import { Loans } from "./loans.js";
import { exponentialDelayMs, type Settings } from "./options.js";
import type { Delivered } from "./reply.js";
import { type Run, runsOf } from "./run.js";
import { Runner } from "./runner.js";
import type { Slots, Source } from "./slots.js";
import { Standby } from "./standby.js";

const MAX_BATCH = 1000;

/** The length of a poll that cannot be ended; see long-poll.ts. A stop waits for it. */
const POLL_MS = 500;

/** How long a stopping worker that holds nothing waits for a silent pop. It covers a short poll and the exit. */
const POP_GRACE_MS = 800;

/** What a stop allows a distant broker for ending a poll, beyond the time on the network. */
const END_MARGIN_MS = 200;

/** Paces the polls if a proxy or a stopping broker responds without waiting. */
const MIN_EMPTY_POLL_MS = 100;

/** How long a message may wait for a slot before it is handed back for other workers. */
const MAX_WAIT_MS = 1000;

/** How long a stopping worker waits for a response that is due. */
const RESPONSE_WAIT_MS = 3000;

/** A queue of a worker or pool. */
export interface ServedQueue {
  readonly api: GroupApi;
  readonly settings: Settings;
  readonly handler: DeliveredHandler<never>;
  readonly priority: number;
  readonly weight: number;
}

/** Decides when one queue acks and pops. At most one pop and one set of acks are in flight, often as one request. */
export class Scheduler implements Source {
  readonly priority: number;
  readonly weight: number;
  readonly concurrency: number;
  readonly loans: Loans;
  waitingSize = 0;
  requested = 0;
  granted = 0;
  credit = 0;

  readonly #api: GroupApi;
  readonly #settings: Settings;
  readonly #stop: AbortController;
  readonly #acks: AckQueue;
  readonly #budget: Budget;
  readonly #runner: Runner<never>;
  readonly #slots: Slots;
  readonly #standby: Standby;
  readonly #leaseContext: LeaseContext;
  /** Cancel the requests with and without acks when a stop has waited long enough. */
  readonly #ackRequests = new AbortController();
  readonly #popRequests = new AbortController();
  readonly #stopTimeouts: ResponseTimeout[] = [];

  /** The runs that have not started, oldest first. */
  readonly #waiting: Run[] = [];

  /** Set if the last pop failed or returned less than it asked for. The next one is a long poll. */
  #isIdle = false;
  #isPopping = false;
  /** Set if the messages of the running pop have begun to arrive. */
  #isReceiving = false;
  #grace: ResponseTimeout | undefined;
  #averageSize = MESSAGE_OVERHEAD;
  #popFailures = 0;
  #ackFailures = 0;
  /** The earliest times of the next requests, by the monotonic clock. */
  #popAt = 0;
  #ackAt = 0;
  /** When the acks that wait for more are sent, or 0. */
  #lingersUntil = 0;

  #abortTimer: NodeJS.Timeout | undefined;
  #wakeTimer: NodeJS.Timeout | undefined;
  #wakeAt = Number.POSITIVE_INFINITY;
  #refusal: unknown;
  #onDrained: (() => void) | undefined;

  /** The scheduler stops when `stop` is aborted, and aborts it if a broker refuses the worker. */
  constructor({ api, settings, handler, priority, weight }: ServedQueue, slots: Slots, stop: AbortController) {
    this.priority = priority;
    this.weight = weight;
    this.concurrency = settings.concurrency;
    this.#slots = slots;
    this.#standby = new Standby(api, settings);
    this.#leaseContext = { api, settings, standby: this.#standby, throttle: slots.throttle };
    this.#api = api;
    this.#settings = settings;
    this.#stop = stop;
    this.#acks = new AckQueue(settings);
    this.#budget = new Budget(settings.maxBytes, settings.concurrency);
    this.loans = new Loans(settings, slots);

    this.#runner = new Runner(handler, {
      settings,
      loans: this.loans,
      acks: this.#acks,
      dropLog: api.dropLog,
      budget: this.#budget,
      pace: this.#slots.pace,
      stopping: stop.signal,
      advance: () => this.#slots.advance(),
    });
  }

  get occupied(): number {
    return this.#runner.occupied - this.loans.size;
  }

  get waitingSince(): number {
    return this.#waiting[0]?.receivedAt ?? Number.POSITIVE_INFINITY;
  }

  get isBacklogged(): boolean {
    return !this.#isIdle && this.#canFetch();
  }

  /** Works until it is stopped and holds nothing. Rejects with the refusal that stopped it, if one did. */
  async run(): Promise<void> {
    onAbort(this.#stop.signal, () => this.#beginStop());
    this.#standby.open();
    await new Promise<void>((resolve) => {
      this.#onDrained = resolve;
      this.#slots.add(this);
    });

    clearTimeout(this.#wakeTimer);
    clearTimeout(this.#abortTimer);
    for (const timeout of [this.#grace, ...this.#stopTimeouts]) {
      timeout?.clear();
    }
    await this.#standby.close();

    if (this.#refusal !== undefined) {
      throw this.#refusal;
    }
  }

  serves(queue: string, group: string): boolean {
    return this.#settings.queue === queue && this.#settings.group === group;
  }

  handBackOverdue(): void {
    const isStopping = this.#stop.signal.aborted;
    const cutoff = performance.now() - MAX_WAIT_MS;

    for (let run = this.#waiting[0]; run && (isStopping || run.receivedAt <= cutoff); run = this.#waiting[0]) {
      this.#dequeue(run);
      this.#runner.handBack(run);
      this.#slots.pace.reset(); // its estimate was wrong
    }
  }

  startNext(): void {
    const run = this.#waiting[0];
    if (run !== undefined) {
      this.#dequeue(run);
      this.#runner.start(run);
    }
  }

  allowHold(handlers: number, from: number): void {
    this.#standby.allowHold(handlers, from);
  }

  heartbeat(): void {
    this.#standby.heartbeat();
    this.#api.refreshTargets(); // the standby thread needs a fresh token for the lease that ends a long poll
  }

  proceed(): void {
    if (this.#onDrained === undefined) {
      return;
    }
    this.#send();

    const holdsNothing = this.#waiting.length === 0 && this.#runner.active === 0 && this.#acks.isEmpty();
    if (this.#stop.signal.aborted && holdsNothing && !this.#isPopping) {
      this.#onDrained();
      this.#onDrained = undefined;
      return;
    }
    if (this.#stop.signal.aborted && holdsNothing) {
      // Not earlier, because a handler can block the event loop while a response waits to be read.
      const graceMs = Math.max(POP_GRACE_MS, this.#api.newConnectionMs + END_MARGIN_MS);
      this.#grace ??= new ResponseTimeout(() => this.#abandonSilentPop(), graceMs);
    }
    this.#setWakeTimer();
  }

  #beginStop(): void {
    const { stopTimeoutMs } = this.#settings;
    const abortHandlers = (): void => {
      this.#acks.stopRetrying();
      this.#runner.abort();
    };

    this.#abortTimer = setTimeout(abortHandlers, stopTimeoutMs);
    this.#stopTimeouts.push(
      new ResponseTimeout(() => this.#popRequests.abort(), POLL_MS + RESPONSE_WAIT_MS),
      new ResponseTimeout(() => this.#ackRequests.abort(), stopTimeoutMs + ABANDON_AFTER_MS + RESPONSE_WAIT_MS),
    );
    this.#slots.advance();
  }

  /** A broker that later finds the connection closed takes the messages back. */
  #abandonSilentPop(): void {
    if (!this.#isReceiving) {
      this.#popRequests.abort();
    }
  }

  /** Wakes the scheduler when a delay ends or the oldest waiting run is overdue. */
  #setWakeTimer(): void {
    const overdueAt = this.waitingSince + MAX_WAIT_MS;
    const wakeAt = Math.min(overdueAt, ...[this.#popAt, this.#ackAt, this.#lingersUntil].filter((time) => time > 0));
    if (wakeAt >= this.#wakeAt) {
      return;
    }

    clearTimeout(this.#wakeTimer);
    this.#wakeAt = wakeAt;
    this.#wakeTimer = setTimeoutAt(wakeAt, () => {
      this.#wakeAt = Number.POSITIVE_INFINITY;
      this.#slots.advance();
    });
  }

  #dequeue(first: Run): void {
    this.#waiting.shift();
    this.waitingSize -= this.#sizeOf(first);
  }

  /** Capacity is counted in messages, or with partition delivery in partitions. */
  #sizeOf(run: Run): number {
    return this.#settings.delivery === "partition" ? 1 : run.messages.length;
  }

  #canFetch(): boolean {
    return !this.#stop.signal.aborted && this.#budget.allowance() > 0 && !this.#acks.isBacklogged();
  }

  #send(): void {
    const now = performance.now();
    this.#popAt = this.#popAt <= now ? 0 : this.#popAt;
    this.#ackAt = this.#ackAt <= now ? 0 : this.#ackAt;

    const pop = this.#popAt === 0 ? this.#duePop() : undefined;

    // Waiting runs will soon add their acks. A request costs as much as many of those.
    const lingers = pop === undefined && this.#waiting.length > 0 && now < this.#acks.lingersUntil;
    this.#lingersUntil = lingers ? this.#acks.lingersUntil : 0;
    const acks = this.#ackAt === 0 && !lingers && this.#acks.isDue() ? this.#acks.take() : [];

    // The results of acks would arrive only when a long poll ends, and later acks would wait for them.
    if (acks.length > 0 && pop !== undefined && (pop.waitMs > 0 || hasLargeResult(acks))) {
      void this.#exchange(acks, undefined);
      void this.#exchange([], pop);
    } else if (acks.length > 0 || pop !== undefined) {
      void this.#exchange(acks, pop);
    }
  }

  #duePop(): PopLimits | undefined {
    const { delivery, leaseMs } = this.#settings;
    const maxBytes = this.#budget.allowance();
    if (this.#isPopping || !this.#canFetch()) {
      return undefined;
    }

    const capacity = delivery === "partition" ? this.#slots.free() - this.waitingSize : this.#slots.popSize(this);
    // While much is waiting, a later pop will be larger, and is still in time.
    if (capacity <= 0 || (capacity < this.waitingSize / 2 && capacity < MAX_BATCH)) {
      return undefined;
    }

    // The lease of a short poll is trusted from when that was sent, so it must take only a small part of it.
    const waitMs = this.#isIdle ? Math.min(POLL_MS, leaseMs / 5) : 0;
    const fitting = Math.min(Math.max(Math.floor(maxBytes / this.#averageSize), 1), MAX_BATCH);
    if (delivery === "partition") {
      return { batch: fitting, partitions: Math.min(capacity, MAX_BATCH), perKey: undefined, maxBytes, waitMs };
    }

    // One slot runs a key's messages in turn, so it gets as many as it can finish soon.
    const batch = Math.min(fitting, capacity);
    const perKey = delivery === "key" ? Math.min(Math.max(this.#slots.pace.prefetch(1), 1), batch) : undefined;
    return { batch, partitions: undefined, perKey, maxBytes, waitMs };
  }

  async #exchange(pending: readonly PendingAck[], pop: PopLimits | undefined): Promise<void> {
    const hasAcks = pending.length > 0;
    this.#isPopping ||= pop !== undefined;
    if (pop?.waitMs === 0) {
      this.requested = pop.batch;
      this.granted = Math.max(this.granted - pop.batch, 0);
    }

    const acks = pending.map(({ ack }) => ack);
    const cancellation: Cancellation = hasAcks ? { signal: this.#ackRequests.signal } : this.#cancellationOfPop(pop);
    const sentAt = performance.now();
    let sent: Sent = { at: sentAt, heldMs: this.#slots.throttle.heldMs(sentAt) };
    let exchange: Exchange | undefined;
    let error: unknown;
    try {
      exchange = await this.#api.exchange(acks, pop, cancellation);
      error = exchange.popError;
    } catch (thrown) {
      error = thrown;
    }

    if (hasAcks) {
      const again = exchange ? this.#acks.finish(pending, exchange.results) : this.#acks.fail(pending, error, !!pop);
      this.#ackFailures = again ? this.#ackFailures + 1 : 0;
      this.#ackAt = again ? performance.now() + exponentialDelayMs(this.#ackFailures, 100, 1000) : 0;
    }

    if (exchange?.delivered !== undefined && exchange.leasedAt !== undefined) {
      const start = { ...sent, at: exchange.leasedAt };
      sent = await confirmIfLate(this.#leaseContext, exchange.delivered.leaseId, start, cancellation.signal);
    }

    if (pop !== undefined) {
      this.#isPopping = false;
      this.requested = 0;
      this.#isIdle = true;
      if (error === undefined) {
        this.#finishPop(pop, exchange?.delivered, sent);
      } else if (exchange !== undefined || !hasAcks) {
        // Otherwise the acks may be why the request failed, and the pop is repeated alone.
        this.#failPop(error);
      }
    }
    this.#slots.advance();
  }

  #cancellationOfPop(pop: PopLimits | undefined): Cancellation {
    this.#isReceiving = false;
    const onContent = (): void => {
      this.#isReceiving = true;
    };
    const cancellation = { signal: this.#popRequests.signal, lastAttempt: this.#stop.signal, onContent };

    // A running handler may hold the event loop, and then only the standby thread can end the poll.
    const canBeEnded = this.#standby.isOn || this.#slots.isEmpty();
    if (!pop?.waitMs || !canBeEnded) {
      return cancellation;
    }
    return { ...cancellation, onLongPoll: (end) => this.#standby.watchPoll(end) };
  }

  #failPop(error: unknown): void {
    if (isPermanent(error)) {
      this.#refusal ??= error;
      this.#stop.abort();
    } else if (!this.#stop.signal.aborted) {
      this.#settings.logger.warn("pop failed; retrying", { error });
      this.#popFailures++;

      const askedMs = error instanceof WaggleError ? error.retryAfterMs : undefined;
      this.#popAt = performance.now() + Math.max(exponentialDelayMs(this.#popFailures, 100, 5000), askedMs ?? 0);
    }
  }

  #finishPop(pop: PopLimits, delivered: Delivered | undefined, sent: Sent): void {
    this.#popFailures = 0;
    if (pop.waitMs === 0) {
      this.#slots.pace.observePop(performance.now() - sent.at);
    }
    if (delivered === undefined) {
      this.#popAt = pop.waitMs > 0 ? sent.at + MIN_EMPTY_POLL_MS : 0;
      return;
    }

    const { leaseId, messages } = delivered;
    const lease = new Lease(this.#leaseContext, leaseId, messages.length, sent);
    if (lease.isLost()) {
      this.#settings.logger.warn("the pop took as long as its lease; handing its messages back", {});
    }

    let bytes = 0;
    for (const message of messages) {
      this.#budget.charge(message);
      bytes += message.size;
    }
    this.#averageSize = bytes / messages.length;

    const runs = runsOf(lease, messages, this.#settings);
    for (const run of runs) {
      this.#waiting.push(run);
      this.waitingSize += this.#sizeOf(run);
    }

    const isFull = messages.length >= pop.batch || bytes >= pop.maxBytes / 2 || runs.length === pop.partitions;
    this.#isIdle = !isFull;
  }
}
