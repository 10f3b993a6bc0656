import { InvalidRequestError } from "../errors.js";
import type { TaskJob } from "./definition.js";

/** A job that is about to be sent. */
export interface OutgoingJob {
  /** The task's name. */
  readonly task: string;
  /** The queue's name. */
  readonly queue: string;
  /** The key, if the job has one. */
  readonly key: string | undefined;
  /** A copy of the arguments. Changing it has no effect. */
  readonly args: unknown;
  /** The headers, which middleware may change before it calls `next`. */
  headers: Record<string, string>;
}

/** Wraps an app's sends, its handlers, or both. */
export interface Middleware {
  /** Must call `next` or throw. In a flow, `next` adds the job to a request that is sent after the last job's call. */
  send?(job: OutgoingJob, next: () => Promise<void>): unknown;
  /**
   * `next` validates the arguments and calls the handler. What this returns, unless undefined, replaces the result.
   * If the job must wait, `next` rejects with Suspended, which is a Snooze and no failure. If the job is being
   * undone, `next` runs the undos, and rejects with the error of one, or else with Undoing, which is a Snooze too.
   */
  handle?(job: TaskJob, next: () => Promise<unknown>): unknown;
}

type Next = () => Promise<unknown>;

/** Runs a send inside the middleware. A failed send has no handle, so it rejects even if its error was caught. */
export async function wrapSend<T>(
  middleware: readonly Middleware[],
  job: OutgoingJob,
  send: () => Promise<T>,
): Promise<T> {
  let sending: Promise<T> | undefined;
  let next = async (): Promise<void> => {
    sending = send();
    await sending;
  };

  for (const layer of middleware.filter((layer) => layer.send).reverse()) {
    const inner = next;
    next = async () => {
      await runLayer((proceed) => layer.send?.(job, proceed), inner);
    };
  }

  await next();
  if (sending === undefined) {
    throw new InvalidRequestError(
      `a middleware did not send the job of task ${job.task}; it must await next() or throw`,
    );
  }
  return sending;
}

/** Runs a handler inside the middleware, and returns the result. */
export function wrapHandler(middleware: readonly Middleware[], job: TaskJob, handler: Next): Promise<unknown> {
  let next = handler;
  for (const layer of middleware.filter((layer) => layer.handle).reverse()) {
    const inner = next;
    next = () => runLayer((proceed) => layer.handle?.(job, proceed), inner);
  }
  return next();
}

/** Returns the layer's value, or else that of `next`. A layer that does not await `next` cannot end its job early. */
async function runLayer<T>(layer: (next: () => Promise<T>) => unknown, next: () => Promise<T>): Promise<unknown> {
  let running: Promise<T> | undefined;
  let result: T | undefined;

  async function callNext(): Promise<T> {
    try {
      // Even an immediate failure must come after the return of a layer that has not awaited it.
      const value = await Promise.resolve().then(next);
      result = value;
      return value;
    } finally {
      running = undefined;
    }
  }

  const replacement = await layer(() => {
    running = callNext();
    return running;
  });
  return replacement === undefined ? (running ?? result) : replacement;
}
