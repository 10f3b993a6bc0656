import { LeaseLostError } from "../errors.js";
import type { GroupApi } from "./api.js";
import type { Settings } from "./options.js";

/** The share of its duration for which a lease is trusted, counted from when the request for it was sent. */
const TRUSTED_SHARE = 0.9;
const RENEWALS_PER_LEASE = 4;

/** The lease of one pop. It renews itself until all its messages are settled or it is lost. */
export class Lease {
  readonly id: string;
  /** Called when the lease is lost. */
  readonly listeners = new Set<(reason: LeaseLostError) => void>();

  readonly #api: GroupApi;
  readonly #settings: Settings;
  #unsettled: number;
  #isLost = false;
  #hasEnded = false;
  /** A time of the monotonic clock. */
  #trustedUntil = 0;
  #expiryTimer: NodeJS.Timeout | undefined;
  #renewalTimer: NodeJS.Timeout | undefined;
  #renewal: AbortController | undefined;

  /** `sentAt` is when the pop was sent. A blocked event loop can read the response long after it arrived. */
  constructor(api: GroupApi, settings: Settings, id: string, messages: number, sentAt: number) {
    this.id = id;
    this.#api = api;
    this.#settings = settings;
    this.#unsettled = messages;

    this.#trustFrom(sentAt);
    this.#scheduleRenewal(sentAt);
  }

  /** Reports whether another worker may have the messages. It reads the clock, because timers can be late. */
  isLost(): boolean {
    if (performance.now() >= this.#trustedUntil) {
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

  #trustFrom(sentAt: number): void {
    this.#trustedUntil = sentAt + this.#settings.leaseMs * TRUSTED_SHARE;
    clearTimeout(this.#expiryTimer);
    this.#expiryTimer = setTimeoutAt(this.#trustedUntil, () => this.#expire());
  }

  #scheduleRenewal(lastSentAt: number): void {
    const dueAt = lastSentAt + this.#settings.leaseMs / RENEWALS_PER_LEASE;
    this.#renewalTimer = setTimeoutAt(dueAt, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    const sentAt = performance.now();
    this.#renewal = new AbortController();

    try {
      const isExtended = await this.#api.extend(this.id, this.#renewal.signal);
      if (!isExtended) {
        this.#lose("the broker refused to renew it");
      } else if (!this.#hasEnded) {
        this.#trustFrom(sentAt);
      }
    } catch (error) {
      if (!this.#hasEnded) {
        this.#settings.logger.warn("lease not renewed; retrying", { error });
      }
    }

    this.#renewal = undefined;
    if (!this.#hasEnded) {
      this.#scheduleRenewal(sentAt);
    }
  }

  #expire(): void {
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
    clearTimeout(this.#expiryTimer);
    clearTimeout(this.#renewalTimer);
    this.#renewal?.abort();
  }
}

/** Calls back at a time of the monotonic clock. */
export function setTimeoutAt(time: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(callback, Math.max(Math.ceil(time - performance.now()), 1));
}
