// What a handler can throw, and the acks that follow from it.

import { inspect } from "node:util";
import type { RawJson } from "../json.js";

const MAX_DELAY_MS = 24 * 60 * 60 * 1000;
const MAX_TEXT_BYTES = 4096;

/** Thrown by a handler, fails the job with its own delay instead of the back-off. The maximum is 24 hours. */
export class RetryAfter extends Error {
  override readonly name = "RetryAfter";
  /** The time until the next attempt. */
  readonly delayMs: number;

  constructor(delayMs: number, cause?: unknown) {
    super(cause === undefined ? "retry requested by the handler" : describe(cause), { cause });
    this.delayMs = checkDelay(delayMs);
  }
}

/** Thrown by a handler, delivers the job again after the delay without counting a failure. Its key waits. */
export class Snooze extends Error {
  override readonly name = "Snooze";
  /** The time until the next delivery. The maximum is 24 hours. */
  readonly delayMs: number;

  constructor(delayMs: number) {
    super("snoozed by the handler");
    this.delayMs = checkDelay(delayMs);
  }
}

/** A Snooze whose delivery does not count as an attempt, for a job that is left to another worker. */
export class HandBack extends Snooze {}

/** Thrown by a handler, dead-letters the job without retries. The reason is a text or an error. */
export class DeadLetter extends Error {
  override readonly name = "DeadLetter";

  constructor(reason: unknown = "dead-lettered by the handler") {
    super(describe(reason), typeof reason === "string" ? undefined : { cause: reason });
  }
}

/** The reason of `job.signal` when `handlerTimeoutMs` has passed. */
export class HandlerTimeoutError extends Error {
  override readonly name = "HandlerTimeoutError";

  constructor() {
    super("handler timeout exceeded");
  }
}

/** The part of an ack that says what happens to the message. */
export interface Outcome {
  readonly status: "completed" | "failed" | "retry" | "dlq";
  readonly delayMs?: number;
  /** Set if the delay is the client's default, which the queue's `retryBackoffMs` replaces. */
  readonly preferQueueBackoff?: boolean;
  /** With `failed`, replaces the queue's limit. */
  readonly retryLimit?: number;
  readonly error?: string;
  /** What the handler has passed to `setResult`. */
  readonly result?: RawJson;
  /** With `retry`, the delivery does not count. With partition delivery, failures count for this message alone. */
  readonly sequential?: boolean;
}

/** The outcome of a handler that returned. */
export const COMPLETED: Outcome = { status: "completed" };

/** Returns a message to the broker without using an attempt. */
export const HANDED_BACK: Outcome = { status: "retry", delayMs: 0, sequential: true };

/** Ends the attempt of a cancelled job. The broker settles such a job at any negative ack. */
export const CANCELLED: Outcome = { status: "retry", delayMs: 0 };

/** Returns the outcome that a thrown value asks for, or undefined for an ordinary failure. */
export function requestedOutcome(thrown: unknown): Outcome | undefined {
  try {
    if (thrown instanceof HandBack) {
      return { ...HANDED_BACK, delayMs: thrown.delayMs };
    }
    if (thrown instanceof Snooze) {
      return { status: "retry", delayMs: checkDelay(thrown.delayMs) };
    }
    if (thrown instanceof RetryAfter) {
      return { status: "failed", delayMs: checkDelay(thrown.delayMs), error: boundText(thrown.message) };
    }
    if (thrown instanceof DeadLetter) {
      return { status: "dlq", error: boundText(thrown.message) };
    }
  } catch {
    // Even instanceof can throw, for a proxy.
  }
  return undefined;
}

/** Returns the delay in whole milliseconds within the broker's range. Throws if it is not a number. */
export function checkDelay(delayMs: number): number {
  if (typeof delayMs !== "number" || Number.isNaN(delayMs)) {
    throw new TypeError("the delay must be a number of milliseconds");
  }
  return Math.ceil(Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
}

/** Returns a bounded text for any thrown value, with the direct cause of an error. It never throws. */
export function describe(thrown: unknown): string {
  try {
    const text = describeOne(thrown);
    const cause = thrown instanceof Error && thrown.cause !== undefined ? describeOne(thrown.cause) : "";
    return boundText(text.includes(cause) ? text : `${text}: ${cause}`);
  } catch {
    return "a value that cannot be shown";
  }
}

function describeOne(value: unknown): string {
  if (typeof value === "string" || value instanceof Error) {
    return String(value);
  }
  return inspect(value, { depth: 1, breakLength: Number.POSITIVE_INFINITY, maxStringLength: MAX_TEXT_BYTES });
}

/** Cuts a text to the size limit, between characters. Lone surrogates and NUL become U+FFFD. */
export function boundText(text: string): string {
  const bytes = Buffer.from(text.slice(0, MAX_TEXT_BYTES).replaceAll("\0", "\ufffd"));
  return new TextDecoder().decode(bytes.subarray(0, MAX_TEXT_BYTES), { stream: true });
}
