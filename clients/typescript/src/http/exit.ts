// Lets the process exit although background requests are waiting.
//
// `unref` is not enough: a socket keeps the process alive until it has connected, and fetch does not show its own. So
// such a request is aborted once it has waited for a while, and nothing else is left to keep the process alive.

const GRACE_MS = 200;

/** A standard stream is listed even if nothing reads it. The others belong to a request that connects. */
const IGNORED_RESOURCES = new Set(["PipeWrap", "TTYWrap", "ConnectWrap", "GetAddrInfoReqWrap"]);

/** A background request that keeps the process alive. */
export interface Holder {
  /** How many of its sockets are not unreferenced. */
  readonly sockets: number;
  readonly abort: () => void;
}

const holders = new Set<Holder>();

/** Aborts the request if it delays the exit of the process, until the returned function is called. */
export function yieldToExit(holder: Holder): () => void {
  const check = (): void => {
    if (isOnlyBackgroundLeft()) {
      holder.abort();
    }
  };
  const timer = setInterval(check, GRACE_MS);
  timer.unref?.(); // other runtimes return a number
  holders.add(holder);

  return () => {
    clearInterval(timer);
    holders.delete(holder);
  };
}

function isOnlyBackgroundLeft(): boolean {
  // Another runtime may list nothing at all. It then has no resources to tell from those of the application.
  if (process.versions.undici === undefined || typeof process.getActiveResourcesInfo !== "function") {
    return false;
  }

  const resources = process.getActiveResourcesInfo().filter((name) => !IGNORED_RESOURCES.has(name));
  const sockets = holders.values().reduce((sum, holder) => sum + holder.sockets, 0);
  return resources.length <= sockets && resources.every((name) => name === "TCPSocketWrap");
}
