// Tells a worker when one of its handlers begins to wait for a job or flow, which may need the handler's own slot.
import { AsyncLocalStorage } from "node:async_hooks";

const listeners = new AsyncLocalStorage<() => void>();

/** Runs a handler, and calls `onWait` for each wait that it begins. */
export function watchWaits<T>(onWait: () => void, run: () => T): T {
  return listeners.run(onWait, run);
}

/** Notes the beginning of a wait. It does nothing outside a handler. */
export function noteWait(): void {
  listeners.getStore()?.();
}
