// Tells a worker when one of its handlers begins to wait for a job or flow, which may need the handler's own slot.
//
// An AsyncLocalStorage slows down every promise of the process, and most plain workers never wait. Their handlers are
// therefore watched only after the process's first wait, which is taken to be theirs.
import { AsyncLocalStorage } from "node:async_hooks";

const listeners = new AsyncLocalStorage<() => void>();
const firstWaitListeners = new Set<() => void>();
let hasWaited = false;

/** Calls a listener for the waits of one worker's handlers. */
export class WaitWatch {
  readonly #onWait: () => void;
  readonly #isEager: boolean;

  /** An eager watch is for tasks, which use an AsyncLocalStorage anyway. */
  constructor(onWait: () => void, isEager: boolean) {
    this.#onWait = onWait;
    this.#isEager = isEager;
    if (!isEager) {
      firstWaitListeners.add(onWait);
    }
  }

  /** Runs a handler. */
  run<T>(handler: () => T): T {
    return this.#isEager || hasWaited ? listeners.run(this.#onWait, handler) : handler();
  }

  /** Ends the watch when the worker has stopped. */
  close(): void {
    firstWaitListeners.delete(this.#onWait);
  }
}

/** Notes the beginning of a wait. */
export function noteWait(): void {
  const listener = listeners.getStore();
  if (listener !== undefined) {
    listener();
  } else if (!hasWaited) {
    for (const onWait of firstWaitListeners) {
      onWait();
    }
  }
  hasWaited = true;
}
