// Keeps the rejections of steps and waits from ending the process, as Node does at one that nothing handles.

/** The errors with which runs have been unwound. */
const interruptions = new WeakSet<object>();

/**
 * Ignores unhandled rejections with an error that ends a run, unless the application listens for them itself. They come
 * from correct code: a handler starts an async function with steps, and is unwound before it can await that function.
 */
export function ignoreUnhandled(interruption: Error): void {
  interruptions.add(interruption);
  if (process.listenerCount("unhandledRejection") === 0) {
    process.on("unhandledRejection", onUnhandled);
  }
}

/** Leaves any other rejection to what Node would do without this listener. */
function onUnhandled(reason: unknown): void {
  const hasOtherListener = process.listeners("unhandledRejection").some((other) => other !== onUnhandled);
  if (hasOtherListener || interruptions.has(Object(reason))) {
    return;
  }

  process.off("unhandledRejection", onUnhandled);
  void Promise.reject(reason);
}
