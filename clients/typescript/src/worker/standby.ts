// Renews leases on a thread of its own while the application's event loop cannot.
//
// A worker renews its leases itself, and tells the thread about each one. The thread sends a request only when a
// renewal is overdue, as when a handler holds the event loop or a host name waits for libuv's thread pool. Both record
// their renewals in shared memory. All workers of a process share the thread, which ends with the last of them.
// It reports cancelled jobs through a port, which the worker can read without a turn of its event loop.
// While the loop is held, it also ends the long polls, which would lease jobs that other workers could run.
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker as Thread } from "node:worker_threads";
import { STANDBY_PROGRAM } from "../embedded.js";
import { END_TIMEOUT_MS, LONG_POLL_MS } from "../long-poll.js";
import type { Target } from "../request.js";
import type { GroupApi } from "./api.js";
import { ABANDON_AFTER_MS } from "./call.js";
import type { Settings } from "./options.js";
import type { Place, ProgressReport } from "./progress.js";

/** The share of a lease after which its renewal is overdue. The worker's own is due after a quarter. */
const OVERDUE_SHARE = 0.35;

/** For how many handlers in a row the event loop may be held, each for `handlerTimeoutMs`. */
const MAX_HANDLERS_IN_A_ROW = 16;

/** Tells the thread how to renew a lease. */
export interface Order {
  readonly leaseId: string;
  readonly leaseMs: number;
  /** The age of the last renewal at which the thread sends one. */
  readonly afterMs: number;
  readonly targets: readonly Target[];
  readonly body: string;
  /** The body of one renewal with progress, which is due at once. */
  readonly progressBody: string | undefined;
  readonly timeoutMs: number;
  /** When the last confirmed renewal was sent. */
  readonly renewedAt: BigInt64Array;
  /** When the process counts as hung, and the renewals end. */
  readonly hungAt: BigInt64Array;
}

/** Tells the thread how to end a long poll. */
export interface PollOrder {
  /** Its URL also names the poll. */
  readonly end: Target;
  readonly timeoutMs: number;
  /** When the poll has ended by itself. */
  readonly expiresAt: number;
  /** When the event loop last turned. */
  readonly turnedAt: BigInt64Array;
}

/** The thread's report of a lease's cancelled jobs. */
interface Notice {
  readonly leaseId: string;
  readonly cancelled: readonly Place[];
}

/** A lease that the thread watches. */
export interface Watched {
  readonly leaseId: string;
  readonly renewedAt: SharedTime;
  readonly onCancelled: (jobs: readonly Place[]) => void;
}

/** A time of the monotonic clock that both threads can read and write. */
export class SharedTime {
  readonly cell: BigInt64Array = new BigInt64Array(new SharedArrayBuffer(8));

  constructor(time: number) {
    this.set(time);
  }

  get(): number {
    return Number(Atomics.load(this.cell, 0));
  }

  set(time: number): void {
    Atomics.store(this.cell, 0, BigInt(Math.floor(time)));
  }
}

/** The settings of the workers that use the thread. */
const users = new Set<Settings>();
const leases = new Map<string, Watched>();
let thread: Thread | undefined;
/** Receives the notices of the thread, and closes with it. */
let notices: MessagePort | undefined;

/** One queue's use of the thread. Without a thread, its methods have no effect. */
export class Standby {
  readonly #api: GroupApi;
  readonly #settings: Settings;
  readonly #hungAt = new SharedTime(Number.MAX_SAFE_INTEGER);
  readonly #turnedAt = new SharedTime(performance.now());
  /** This queue's leases, and the routes that the thread has last been told of for all of them. */
  readonly #watched = new Map<string, Watched>();
  #routes = "";

  constructor(api: GroupApi, settings: Settings) {
    this.#api = api;
    this.#settings = settings;
  }

  /** Whether this queue has a thread. */
  get isOn(): boolean {
    return thread !== undefined && users.has(this.#settings);
  }

  /** Starts the thread, unless it runs already or it would bypass the client's `fetch` or a dispatcher. */
  open(): void {
    if (!this.#api.isDirect) {
      return;
    }

    users.add(this.#settings);
    try {
      thread ??= startThread();
    } catch (error) {
      warnOfFailure(this.#settings, error);
    }
  }

  /** Ends the thread if no other worker uses it. */
  async close(): Promise<void> {
    users.delete(this.#settings);
    if (users.size === 0) {
      const ending = thread;
      thread = undefined;
      notices = undefined;
      await ending?.terminate();
    }
  }

  /** Has the thread watch a lease, and send any progress. A further call passes on the current token and addresses. */
  watch(lease: Watched, progress: readonly ProgressReport[]): void {
    if (!this.isOn) {
      return;
    }

    const { leaseId, renewedAt } = lease;
    const { leaseMs } = this.#settings;
    const order: Order = {
      ...this.#api.describeRenewal(leaseId, []),
      progressBody: progress.length > 0 ? this.#api.describeRenewal(leaseId, progress).body : undefined,
      leaseId,
      leaseMs,
      afterMs: leaseMs * OVERDUE_SHARE,
      renewedAt: renewedAt.cell,
      hungAt: this.#hungAt.cell,
    };
    leases.set(leaseId, lease);
    this.#watched.set(leaseId, lease);
    thread?.postMessage(order);
  }

  /** Has the thread end a long poll if the event loop is held before the returned function is called. */
  watchPoll(end: Target): () => void {
    if (!this.isOn) {
      return () => {};
    }

    const expiresAt = performance.now() + LONG_POLL_MS;
    const order: PollOrder = { end, timeoutMs: END_TIMEOUT_MS, expiresAt, turnedAt: this.#turnedAt.cell };
    thread?.postMessage(order);
    return () => thread?.postMessage(end.url);
  }

  /** Delivers the notices that wait for the event loop. */
  receive(): void {
    while (notices !== undefined) {
      const received = receiveMessageOnPort(notices);
      if (received === undefined) {
        return;
      }
      deliver(received.message);
    }
  }

  /** Ends the watch of a lease. */
  release(leaseId: string): void {
    leases.delete(leaseId);
    this.#watched.delete(leaseId);
    thread?.postMessage(leaseId);
  }

  /** Notes that the event loop turns. */
  heartbeat(): void {
    this.#turnedAt.set(performance.now());
    if (this.#watched.size > 0) {
      this.#passOnRoutes();
    }
  }

  /** Lets this many running handlers hold the event loop, counted from a time of the monotonic clock. */
  allowHold(handlers: number, from: number): void {
    const { handlerTimeoutMs } = this.#settings;
    if (handlerTimeoutMs !== undefined) {
      const allowedMs = handlerTimeoutMs * Math.min(handlers, MAX_HANDLERS_IN_A_ROW);
      this.#hungAt.set(from + allowedMs + ABANDON_AFTER_MS);
    }
  }

  /** The event loop may be held before the next renewal, so the thread learns of other routes at once. */
  #passOnRoutes(): void {
    const routes = this.#api.routesInUse;
    if (routes === this.#routes) {
      return;
    }

    this.#routes = routes;
    for (const lease of this.#watched.values()) {
      this.watch(lease, []);
    }
  }
}

function deliver({ leaseId, cancelled }: Notice): void {
  leases.get(leaseId)?.onCancelled(cancelled);
}

function startThread(): Thread {
  const { port1, port2 } = new MessageChannel();
  const clockOrigin = Number(process.hrtime.bigint()) / 1e6 - performance.now();

  // The thread must neither run the application's preloaded modules again, nor attach to its output streams.
  const started = new Thread(STANDBY_PROGRAM, {
    eval: true,
    workerData: { clockOrigin, notices: port2 },
    transferList: [port2],
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: "" },
    stdout: true,
    stderr: true,
  });

  started.on("error", (error) => {
    for (const settings of users) {
      warnOfFailure(settings, error);
    }
  });
  started.unref();

  notices = port1;
  notices.on("message", deliver);
  notices.unref();
  return started;
}

function warnOfFailure({ logger }: Settings, error: unknown): void {
  logger.warn("no thread for lease renewals; allow worker threads, or do not hold the event loop for long", { error });
}
