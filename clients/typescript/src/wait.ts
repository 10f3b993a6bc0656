// Waits that an AbortSignal can end.

const listeners = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls the listener when the signal aborts, and returns a function that removes it. All callers share one event
 * listener, so that thousands of sends can use one signal without Node's leak warning.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) {
    return () => {};
  }

  const waiting = listeners.get(signal) ?? listenTo(signal);
  waiting.add(listener);
  return () => waiting.delete(listener);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const waiting = new Set<() => void>();
  listeners.set(signal, waiting);

  signal.addEventListener("abort", () => {
    for (const listener of waiting) {
      listener();
    }
  });
  return waiting;
}

/** Waits for the promise, or rejects with the signal's reason. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const stopListening = onAbort(signal, () => reject(signal?.reason));
    void promise.then(resolve, reject).then(stopListening);

    if (signal?.aborted) {
      reject(signal.reason);
    }
  });
}

/** Waits for a time, or rejects with the signal's reason. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();

    const timer = setTimeout(() => {
      stopListening();
      resolve();
    }, ms);
    const stopListening = onAbort(signal, () => {
      clearTimeout(timer);
      reject(signal?.reason);
    });
  });
}

/** Returns an exponential back-off with jitter. The first retry is number 0. */
export function backoffMs(retry: number, firstMs: number, maxMs: number): number {
  return Math.min(firstMs * 2 ** retry, maxMs) * (1 - 0.3 * Math.random());
}
