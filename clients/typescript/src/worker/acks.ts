import { InvalidRequestError, TooLargeError, WaggleError } from "../errors.js";
import { errorOfReason, isRetryableReason, printable } from "../refusal.js";
import { type Ack, isPermanent } from "./api.js";
import type { Settings } from "./options.js";
import { boundText } from "./outcomes.js";
import type { AckResult } from "./reply.js";
import { isLarge } from "./reports.js";
import type { Run } from "./run.js";

const MAX_ACKS_PER_REQUEST = 2000;

/** How long a busy worker's acks may wait for more, or for a pop. */
const LINGER_MS = 20;

/** Bounds the variable parts of one request's acks, in UTF-16 units of at most six bytes of JSON each. */
const MAX_TEXT_PER_REQUEST = 128 * 1024;

/** The length of unconfirmed results at which the worker stops popping. */
const MAX_RESULT_BACKLOG = 16 << 20;

/** An ack that no broker has confirmed yet. */
export interface PendingAck {
  readonly ack: Ack;
  readonly run: Run;
  /** The place of its message in the run, from 0. */
  readonly position: number;
  /** 1, plus the later messages of the run that a negative ack returns. */
  readonly covers: number;
  /** Set for a completion without a result, which holds back no other message. */
  readonly mayLinger: boolean;
}

/** Holds acks until a broker confirms them. One request is in flight at a time, which keeps a key's acks in order. */
export class AckQueue {
  readonly #settings: Settings;
  #unsent: PendingAck[] = [];
  #resultBacklog = 0;
  #isSending = false;
  #retries = true;
  #lingersUntil = 0;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** Until when the unsent acks may wait for more, by the monotonic clock. */
  get lingersUntil(): number {
    return this.#unsent.length > 0 && this.#unsent.length < MAX_ACKS_PER_REQUEST ? this.#lingersUntil : 0;
  }

  /** Queues an ack. */
  add(pending: PendingAck): void {
    if (!pending.mayLinger) {
      this.#lingersUntil = 0;
    } else if (this.#unsent.length === 0) {
      this.#lingersUntil = performance.now() + LINGER_MS;
    }

    this.#unsent.push(pending);
    this.#resultBacklog += resultLength(pending.ack);
  }

  /** Reports whether a request can be sent. */
  isDue(): boolean {
    return this.#unsent.length > 0 && !this.#isSending;
  }

  /** Reports whether every ack is confirmed or given up. */
  isEmpty(): boolean {
    return this.#unsent.length === 0 && !this.#isSending;
  }

  /** Reports whether acks do not keep up, so that the worker must not pop. */
  isBacklogged(): boolean {
    return this.#unsent.length >= 2 * MAX_ACKS_PER_REQUEST || this.#resultBacklog >= MAX_RESULT_BACKLOG;
  }

  /** Gives each ack only one more request. */
  stopRetrying(): void {
    this.#retries = false;
  }

  /** Returns the acks of the next request, which must end with finish or fail. One with a large result is alone. */
  take(): PendingAck[] {
    let count = 0;
    let text = 0;
    for (const { ack } of this.#unsent) {
      if (isLarge(ack.result)) {
        count ||= 1;
        break;
      }
      if (count === MAX_ACKS_PER_REQUEST || text >= MAX_TEXT_PER_REQUEST) {
        break;
      }
      count++;
      text += ack.transactionId.length + (ack.error?.length ?? 0) + resultLength(ack);
    }

    this.#isSending = true;
    return this.#unsent.splice(0, count);
  }

  /** Takes in the results of a request, and reports whether some acks are to be sent again. */
  finish(sent: readonly PendingAck[], results: readonly AckResult[]): boolean {
    return this.#conclude(sent, (pending, i) => {
      const result = results[i];
      if (result?.success) {
        // Something else has settled the message, such as an operator, so the lease may no longer hold its key.
        pending.run.isRefused ||= result.noop === true && this.#settings.delivery !== "partition";
        return undefined;
      }
      return failureOf(result);
    });
  }

  /** Takes in a request without results, and reports whether some acks are to be sent again. */
  fail(sent: readonly PendingAck[], error: unknown, hadPop: boolean): boolean {
    const isInvalid = error instanceof InvalidRequestError || error instanceof TooLargeError;
    if (isInvalid && hasLargeResult(sent)) {
      this.#deadLetter(sent[0] as PendingAck, error);
      return true;
    }

    // If the request had a pop, that may be what was refused.
    const isTemporary = hadPop || !(isPermanent(error) || error instanceof TooLargeError);
    return this.#conclude(sent, () => ({ error, isTemporary }));
  }

  /** A retry would repeat the handler's work, only to have its result refused again. */
  #deadLetter(pending: PendingAck, refusal: Error): void {
    const { result, ...ack } = pending.ack;
    const error = boundText(ack.error ?? `the result cannot be stored: ${refusal.message}`);
    this.#settings.logger.warn("a broker has refused a job's result; dead-lettering the job", { error: refusal });

    pending.run.isRefused = true; // a dead letter returns the run's later messages
    this.#resultBacklog -= resultLength(pending.ack);
    this.#unsent.unshift({ ...pending, ack: { ...ack, status: "dlq", error } });
    this.#isSending = false;
  }

  #conclude(sent: readonly PendingAck[], check: (pending: PendingAck, i: number) => Failure | undefined): boolean {
    const again: PendingAck[] = [];
    let dropped = 0;
    let error: unknown;

    for (const [i, pending] of sent.entries()) {
      const { run } = pending;
      const failure = pending.position < run.completedByTransaction ? undefined : check(pending, i);
      error = failure?.error ?? error;

      if (failure?.isTemporary && this.#retries && !run.lease.isLost()) {
        again.push(pending);
        continue;
      }
      if (failure !== undefined) {
        run.isRefused = true;
        dropped += pending.covers;
      }
      this.#resultBacklog -= resultLength(pending.ack);
      run.lease.settle(pending.covers);
    }

    if (dropped > 0) {
      this.#settings.logger.warn("ack failed; the messages may be delivered again", { messages: dropped, error });
    } else if (again.length > 0) {
      this.#settings.logger.warn("ack failed; retrying", { messages: again.length, error });
    }

    this.#unsent = again.concat(this.#unsent);
    this.#isSending = false;
    return again.length > 0;
  }
}

/** Reports whether the acks from `take` must share their request with no pop, because a broker may refuse it. */
export function hasLargeResult(acks: readonly PendingAck[]): boolean {
  return isLarge(acks[0]?.ack.result);
}

interface Failure {
  error: unknown;
  isTemporary: boolean;
}

function resultLength(ack: Ack): number {
  return ack.result?.text.length ?? 0;
}

function failureOf(result: AckResult | undefined): Failure {
  const text = typeof result?.error === "string" ? result.error : "the broker rejected the ack";
  const reason = result?.reason;
  if (typeof reason !== "string" || reason === "") {
    return { error: new WaggleError(printable(text)), isTemporary: false };
  }
  return { error: errorOfReason(text, reason), isTemporary: isRetryableReason(reason) };
}
