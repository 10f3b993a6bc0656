/** A timer that fires this late was kept waiting by the event loop. */
const LATE_MS = 100;
const EXTENSION_MS = 2000;
/** A request needs a few turns of the event loop, and each of them may be held. */
const MAX_EXTENSIONS = 8;

/**
 * Limits the wait for a response. After the event loop was held, timers fire before any input is read, so a plain
 * timer would fail a request whose response has long arrived. This one waits a little longer whenever it is late.
 */
export class ResponseTimeout {
  readonly #expire: () => void;
  #timer: NodeJS.Timeout | undefined;
  #extensions = 0;
  #keepsAlive = true;

  constructor(expire: () => void, delayMs: number) {
    this.#expire = expire;
    this.#wait(delayMs);
  }

  /** Cancels the timeout. */
  clear(): void {
    clearTimeout(this.#timer);
  }

  /** Lets the process exit before the timeout. */
  unref(): this {
    this.#keepsAlive = false;
    this.#timer?.unref?.(); // other runtimes return a number
    return this;
  }

  #wait(delayMs: number): void {
    const dueAt = performance.now() + delayMs;
    this.#timer = setTimeout(() => this.#fire(dueAt, delayMs), delayMs);
    if (!this.#keepsAlive) {
      this.unref();
    }
  }

  #fire(dueAt: number, delayMs: number): void {
    if (performance.now() - dueAt < LATE_MS || this.#extensions === MAX_EXTENSIONS) {
      this.#expire();
      return;
    }

    this.#extensions++;
    this.#wait(Math.min(delayMs, EXTENSION_MS));
  }
}
