/** How often a running worker calls `tick`. */
export const TICK_MS = 100;

/**
 * Limits a worker to one handler after a held event loop has cost it a lease: the standby thread could not renew it,
 * or never learned of it because the pop's response was not read. One handler holds the loop for the shortest time,
 * and its queue is not popped meanwhile. The limit ends when the loop has been mostly free for the length of a lease.
 */
export class Throttle {
  #tickedAt: number;
  #heldMs = 0;
  /** The current period of the limit. */
  #period: { startedAt: number; heldMsBefore: number; lengthMs: number } | undefined;

  /** All times are those of the monotonic clock. */
  constructor(now: number) {
    this.#tickedAt = now;
  }

  /** Whether the limit applies. */
  get isOn(): boolean {
    return this.#period !== undefined;
  }

  /** Returns for how long the event loop has been held in all. */
  heldMs(now: number): number {
    return this.#heldMs + Math.max(now - this.#tickedAt - TICK_MS, 0);
  }

  /** Notes that the event loop turns. */
  tick(now: number): void {
    this.#heldMs = this.heldMs(now);
    this.#tickedAt = now;

    const period = this.#period;
    if (period === undefined || now - period.startedAt < period.lengthMs) {
      return;
    }

    this.#period = undefined;
    if (this.#heldMs - period.heldMsBefore > (now - period.startedAt) / 2) {
      this.turnOn(now, period.lengthMs);
    }
  }

  /** Applies the limit for at least this long. */
  turnOn(now: number, lengthMs: number): void {
    this.#period = { startedAt: now, heldMsBefore: this.heldMs(now), lengthMs };
  }
}
