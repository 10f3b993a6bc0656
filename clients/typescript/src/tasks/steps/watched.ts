// Finds out whether a handler still awaits a step or wait. A promise cannot be cancelled, so nothing tells its loser
// that a Promise.race is over.
//
// V8's async stack traces do: they follow a pending promise through async functions, Promise.race and Promise.all to
// the function that awaits it. They end early at a promise that has settled, and at one with several listeners.
// They do not show a race, so one that is over looks like one that has lost another race, and may be awaited again.

/** The name of the function that awaits a handler. As a string, it survives minifiers. */
const ROOT = "waggle handler";
const MAX_FRAMES = 200;

/**
 * What is known of a handler's interest in a promise, in descending order:
 *
 * - `awaited`: the handler awaits it now.
 * - `unseen`: it has a listener that has never been seen to lead to the handler, as in a limiter of concurrency.
 * - `untraced`: the async function or Promise.all around it has lost a race, or has got a second listener.
 * - `lost`: it is in a race that is over, or that has itself lost a race. `checkRaces` tells which.
 * - `left`: it has no listener, or every race that it was in is over.
 */
export type Interest = (typeof INTERESTS)[number];

const INTERESTS = ["awaited", "unseen", "untraced", "lost", "left"] as const;

type Callback = ((value: never) => unknown) | null | undefined;

/** One call of `then`. */
interface Listener {
  readonly onFulfilled: Callback;
  readonly onRejected: Callback;
  readonly derived: WatchedPromise<unknown>;
  /** Whether Promise.race or Promise.any has made the call, so that `onFulfilled` resolves that race. */
  readonly isRace: boolean;
  /** `untraced` and `left` are final. */
  interest: Interest;
}

/** What now settles each race that `takeOver` has found undecided, by the race's own resolve function. */
const takenRaces = new WeakMap<object, PromiseWithResolvers<unknown>>();

/** The promise of a step or wait, or one that `then`, `catch` or `finally` has derived from it. */
export class WatchedPromise<T> extends Promise<T> {
  /** Called when this promise, or one that derives from it, gets a listener. */
  onListener = (): void => {};
  /** While this is set, a race counts as any other listener. That spares a stack trace for each `await`. */
  ignoresRaces = false;
  readonly #listeners: Listener[] = [];
  #isEnteringRace = false;
  /** Set while `Promise.prototype.then` reads its constructor, which then needs no costly stack trace. */
  #isDeriving = false;

  static {
    // A race wraps each promise that has another constructor than Promise, which would hide its resolve function.
    function get(this: object): unknown {
      if (!(#listeners in this) || this.#isDeriving || this.ignoresRaces) {
        return WatchedPromise;
      }

      const [caller] = callSites(get, 1);
      const isRace = caller?.getFileName() === null && ["race", "any"].includes(caller.getFunctionName() ?? "");
      if (!isRace) {
        return WatchedPromise;
      }
      this.#isEnteringRace = true;
      return Promise;
    }
    void Object.defineProperty(WatchedPromise.prototype, "constructor", { get });
  }

  /** Returns a promise that settles as `source` does. Its rejection always counts as handled. */
  static of<T>(source: Promise<T>): WatchedPromise<T> {
    const watched = new WatchedPromise<T>((resolve, reject) => void source.then(resolve, reject));
    void watched.#derive(undefined, () => {});
    return watched;
  }

  /** Whether anything has awaited it, or called `then`, `catch` or `finally`. */
  get isAwaited(): boolean {
    return this.#listeners.length > 0;
  }

  /** Whether only races listen to it, so that no code runs when it has lost them. */
  get isOnlyRaced(): boolean {
    return this.#listeners.every(({ isRace }) => isRace);
  }

  // biome-ignore lint/suspicious/noThenProperty: await calls this method of a subclass
  override then<Fulfilled = T, Rejected = never>(
    onFulfilled?: ((value: T) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const derived = this.#derive(onFulfilled, onRejected) as WatchedPromise<Fulfilled | Rejected>;
    derived.onListener = () => this.onListener();

    const isRace = this.#isEnteringRace;
    this.#isEnteringRace = false;
    this.#listeners.push({ onFulfilled, onRejected, derived, isRace, interest: onFulfilled ? "unseen" : "left" });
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

  /**
   * Turns `lost` into `left` if the race is over, and otherwise into `untraced`. Only the promises that are checked can
   * then settle such a race, so this is for a run that would otherwise be suspended or stuck.
   */
  checkRaces(): void {
    for (const listener of this.#listeners) {
      listener.derived.checkRaces();
      if (listener.interest !== "lost") {
        continue;
      }

      const race = takeOver(listener.onFulfilled as (value: unknown) => void);
      listener.interest = race === undefined ? "left" : "untraced";
      if (race !== undefined) {
        void super.then(race.resolve, race.reject);
      }
    }
  }

  /** Calls `then` without counting a listener. */
  #derive(onFulfilled: ((value: T) => unknown) | null | undefined, onRejected: Callback): Promise<unknown> {
    this.#isDeriving = true;
    const derived = super.then(onFulfilled, onRejected as (reason: unknown) => unknown);
    this.#isDeriving = false;
    return derived;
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
  if (listener.interest !== "awaited" && listener.interest !== "unseen") {
    return listener.interest;
  }

  const functions = await awaitersOf(listener);
  if (functions.includes(ROOT)) {
    listener.interest = "awaited";
  } else if (listener.interest === "awaited") {
    listener.interest = listener.isRace && functions.every((name) => name === "any") ? "lost" : "untraced";
  }
  return listener.interest;
}

/** Returns undefined if a race is over, because its resolve function then does not look at its argument. */
function takeOver(resolveRace: (value: unknown) => void): PromiseWithResolvers<unknown> | undefined {
  resolveRace({
    // biome-ignore lint/suspicious/noThenProperty: an undecided race reads this, and then follows it
    get then() {
      const successor = Promise.withResolvers<unknown>();
      takenRaces.set(resolveRace, successor);
      return successor.promise.then.bind(successor.promise);
    },
  });
  return takenRaces.get(resolveRace);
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

function asyncFrames(): (string | null)[] {
  const sites = callSites(asyncFrames, MAX_FRAMES);
  return sites.filter((site) => site.isAsync()).map((site) => site.getFunctionName());
}

/** Lists the callers of a running function. There are none where the runtime is not V8, or Error is frozen. */
function callSites(callee: () => unknown, limit: number): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
  Reflect.set(Error, "stackTraceLimit", limit);

  const trace: { stack?: unknown } = {};
  Error.captureStackTrace(trace, callee);
  const { stack } = trace;

  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  return Array.isArray(stack) ? stack : [];
}
