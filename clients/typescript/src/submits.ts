import { ClosedError } from "./errors.js";
import type { Transport } from "./transport.js";

/** The running submits of a client's tasks and flows. They reach a producer late or never, and `close` awaits them. */
export class Submits {
  /** The client's `sendTimeoutMs`. */
  readonly timeoutMs: number;
  #running = 0;
  /** Set once the client closes. */
  #onIdle: (() => void) | undefined;

  constructor(timeoutMs: number) {
    this.timeoutMs = timeoutMs;
  }

  /** Whether no submit is running. */
  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Runs a submit, unless the client is closing. */
  async run<T>(submit: () => Promise<T>): Promise<T> {
    if (this.#onIdle !== undefined) {
      throw new ClosedError("the client is closed; create a new one");
    }

    this.#running++;
    try {
      return await submit();
    } finally {
      this.#noteEnd();
    }
  }

  /** Refuses new submits, and resolves when the earlier ones have ended. Call it once. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve;
      if (this.isIdle) {
        resolve();
      }
    });
  }

  #noteEnd(): void {
    this.#running--;
    if (this.isIdle) {
      this.#onIdle?.();
    }
  }
}

const byTransport = new WeakMap<Transport, Submits>();

/** Creates the submits of a client. They are kept here so that they are not part of its public type. */
export function attachSubmits(transport: Transport, timeoutMs: number): Submits {
  const submits = new Submits(timeoutMs);
  byTransport.set(transport, submits);
  return submits;
}

/** Returns the submits of a client. */
export function submitsOf(transport: Transport): Submits {
  return byTransport.get(transport) as Submits;
}
