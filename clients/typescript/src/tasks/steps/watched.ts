// Finds out whether a handler still awaits a step or wait. A promise cannot be cancelled, so nothing tells its loser
// that a Promise.race is over.
//
// V8's async stack traces do: they follow a pending promise through async functions, Promise.race and Promise.all to
// the function that awaits it. They end early at a promise that has settled, and at one with several listeners.

/** The name of the function that awaits a handler. As a string, it survives minifiers. */
const ROOT = "waggle handler";
const MAX_FRAMES = 200;

/**
 * What is known of a handler's interest in a promise, in descending order:
 *
 * - `awaited`: the handler awaits it now.
 * - `unseen`: it has a listener that has never been seen to lead to the handler, as in a limiter of concurrency.
 * - `untraced`: the async function or Promise.all around it has lost a race, or has got a second listener.
 * - `left`: it has no listener, or has itself lost every race that it was in.
 */
export type Interest = (typeof INTERESTS)[number];

const INTERESTS = ["awaited", "unseen", "untraced", "left"] as const;

type Callback = ((value: never) => unknown) | null | undefined;

/** One call of `then`. */
interface Listener {
  readonly onFulfilled: Callback;
  readonly onRejected: Callback;
  readonly derived: WatchedPromise<unknown>;
  /** `untraced` and `left` are final. */
  interest: Interest;
}

/** The promise of a step or wait, or one that `then`, `catch` or `finally` has derived from it. */
export class WatchedPromise<T> extends Promise<T> {
  /** Called when this promise, or one that derives from it, gets a listener. */
  onListener = (): void => {};
  readonly #listeners: Listener[] = [];

  /** Returns a promise that settles as `source` does. Its rejection always counts as handled. */
  static of<T>(source: Promise<T>): WatchedPromise<T> {
    const watched = new WatchedPromise<T>((resolve, reject) => void source.then(resolve, reject));
    void Promise.prototype.then.call(watched, undefined, () => {});
    return watched;
  }

  /** Whether anything has awaited it, or called `then`, `catch` or `finally`. */
  get isAwaited(): boolean {
    return this.#listeners.length > 0;
  }

  // biome-ignore lint/suspicious/noThenProperty: await calls this method of a subclass
  override then<Fulfilled = T, Rejected = never>(
    onFulfilled?: ((value: T) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const derived = super.then(onFulfilled, onRejected) as WatchedPromise<Fulfilled | Rejected>;
    derived.onListener = () => this.onListener();

    this.#listeners.push({ onFulfilled, onRejected, derived, interest: onFulfilled ? "unseen" : "left" });
    this.onListener();
    return derived;
  }

  /** Returns the greatest interest among its listeners. The event loop does not turn meanwhile. */
  async interest(): Promise<Interest> {
    const interests: Interest[] = [];
    for (const listener of this.#listeners) {
      interests.push(await (listener.derived.isAwaited ? listener.derived.interest() : update(listener)));
    }
    return INTERESTS.find((interest) => interests.includes(interest)) ?? "left";
  }
}

const roots = {
  async [ROOT](handler: () => Promise<unknown>): Promise<unknown> {
    return await handler();
  },
};

/** Calls a handler so that `interest` can tell what it awaits. */
export function callTraced(handler: () => Promise<unknown>): Promise<unknown> {
  return roots[ROOT](handler);
}

async function update(listener: Listener): Promise<Interest> {
  if (listener.interest === "untraced" || listener.interest === "left") {
    return listener.interest;
  }

  const functions = await awaitersOf(listener);
  if (functions.includes(ROOT)) {
    listener.interest = "awaited";
  } else if (listener.interest === "awaited") {
    listener.interest = functions.every((name) => name === "any") ? "left" : "untraced";
  }
  return listener.interest;
}

/** Lists the functions that await a listener. It gives its callbacks to a promise that never settles. */
function awaitersOf({ onFulfilled, onRejected }: Listener): Promise<(string | null)[]> {
  return new Promise((resolve) => {
    const probe = Promise.resolve().then(() => {
      resolve(asyncFrames());
      return new Promise<never>(() => {});
    });
    void probe.then(onFulfilled, onRejected as (reason: unknown) => unknown);
  });
}

/** Returns no frames where the runtime has no async stack traces, or Error is frozen. */
function asyncFrames(): (string | null)[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
  Reflect.set(Error, "stackTraceLimit", MAX_FRAMES);
  const stack: unknown = new Error().stack;
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);

  const sites: NodeJS.CallSite[] = Array.isArray(stack) ? stack : [];
  return sites.filter((site) => site.isAsync()).map((site) => site.getFunctionName());
}
