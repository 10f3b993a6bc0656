import { LeaseLostError } from "../errors.js";
import type { GroupApi } from "./api.js";
import type { Settings } from "./options.js";
import { SharedTime, type Standby } from "./standby.js";
import type { Throttle } from "./throttle.js";

/** The share of its duration for which a lease is trusted, counted from when the request for it was sent. */
const TRUSTED_SHARE = 0.9;
const RENEWALS_PER_LEASE = 4;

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

/** The lease of one pop. It renews itself until all its messages are settled or it is lost. */
export class Lease {
  readonly id: string;
  /** Called when the lease is lost. */
  readonly listeners = new Set<(reason: LeaseLostError) => void>();

  readonly #api: GroupApi;
  readonly #settings: Settings;
  readonly #standby: Standby;
  readonly #throttle: Throttle;
  /** When the last confirmed request was sent, by this thread or the standby thread. */
  readonly #renewedAt: SharedTime;
  /** The throttle's `heldMs` at this thread's last confirmed request. */
  #heldMsBefore: number;
  #unsettled: number;
  #isLost = false;
  #hasEnded = false;
  #expiryTimer: NodeJS.Timeout | undefined;
  #renewalTimer: NodeJS.Timeout | undefined;
  #renewal: AbortController | undefined;

  /** The lease counts from when the pop was sent. A held event loop can read the response long after it arrived. */
  constructor(context: LeaseContext, id: string, messages: number, pop: Sent) {
    this.id = id;
    this.#api = context.api;
    this.#settings = context.settings;
    this.#standby = context.standby;
    this.#throttle = context.throttle;
    this.#unsettled = messages;
    this.#renewedAt = new SharedTime(pop.at);
    this.#heldMsBefore = pop.heldMs;

    this.#standby.watch(id, this.#renewedAt);
    this.#scheduleExpiry();
    this.#scheduleRenewal(pop.at);
  }

  /** Reports whether another worker may have the messages. It reads the clock, because timers can be late. */
  isLost(): boolean {
    if (!this.#hasEnded && performance.now() >= this.#trustedUntil()) {
      this.#expire();
    }
    return this.#isLost;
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

  #scheduleRenewal(lastSentAt: number): void {
    const dueAt = lastSentAt + this.#settings.leaseMs / RENEWALS_PER_LEASE;
    this.#renewalTimer = setTimeoutAt(dueAt, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    const sentAt = performance.now();
    const heldMs = this.#throttle.heldMs(sentAt);
    this.#renewal = new AbortController();

    try {
      const isExtended = await this.#api.extend(this.id, this.#renewal.signal);
      if (!isExtended) {
        this.#lose("the broker refused to renew it");
      } else {
        this.#renewedAt.set(Math.max(sentAt, this.#renewedAt.get()));
        this.#heldMsBefore = heldMs;
      }
    } catch (error) {
      if (!this.#hasEnded) {
        this.#settings.logger.warn("lease not renewed; retrying", { error });
      }
    }

    this.#renewal = undefined;
    if (!this.#hasEnded) {
      this.#standby.watch(this.id, this.#renewedAt);
      this.#scheduleRenewal(sentAt);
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
    for (const listener of this.listeners) {
      listener(reason);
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

/** Calls back at a time of the monotonic clock. */
export function setTimeoutAt(time: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(callback, Math.max(Math.ceil(time - performance.now()), 1));
}
