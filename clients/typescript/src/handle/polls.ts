// Bounds the connections that waits take, so that sends, acks and renewals can always open one.
import type { Transport } from "../transport.js";
import { onAbort } from "../wait.js";

const MAX_LONG_POLLS = 64;
const MAX_SHORT_POLLS = 16;

/** Limits how many requests run at once. The others start in order of arrival. */
export class Semaphore {
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(size: number) {
    this.#free = size;
  }

  /** Whether a request would start at once. */
  get isFree(): boolean {
    return this.#free > 0;
  }

  /** Runs the request in its turn, unless the signal is aborted before. */
  async run<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
    signal.throwIfAborted();
    if (this.isFree) {
      this.#free--;
    } else {
      await this.#turn(signal);
    }

    try {
      return await request();
    } finally {
      this.#release();
    }
  }

  #turn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        stopListening();
        resolve();
      };
      const stopListening = onAbort(signal, () => {
        this.#waiting.delete(start);
        reject(signal.reason);
      });
      this.#waiting.add(start);
    });
  }

  #release(): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#free++;
      return;
    }

    this.#waiting.delete(next);
    next();
  }
}

/** What the waits of one client share. A wait never queues for a long poll, which may be that of a much slower job. */
export interface Polls {
  readonly long: Semaphore;
  readonly short: Semaphore;
}

const byTransport = new WeakMap<Transport, Polls>();

/** Returns the polls of a client. */
export function pollsOf(transport: Transport): Polls {
  let polls = byTransport.get(transport);
  if (polls === undefined) {
    polls = { long: new Semaphore(MAX_LONG_POLLS), short: new Semaphore(MAX_SHORT_POLLS) };
    byTransport.set(transport, polls);
  }
  return polls;
}
