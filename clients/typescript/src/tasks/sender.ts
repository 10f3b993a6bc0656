import { UnavailableError, WaggleError, withUnknownOutcome } from "../errors.js";
import { abortedInFlight } from "../failure.js";
import { Semaphore } from "../handle/polls.js";
import { ResponseTimeout } from "../timeout.js";
import { abortable, backoffMs, onAbort, sleep } from "../wait.js";
import type { Declaration } from "./declaration.js";
import { isOutage } from "./request.js";

/** Each request takes a connection, of which a burst of submits must leave enough for acks and renewals. */
const MAX_REQUESTS = 32;

/** The submit of a unique job or a flow. */
export interface Submission<Reply> {
  /** Those of the apps whose queues must exist first. */
  readonly declarations: readonly Declaration[];
  /** Submissions with the same value are sent one after another, in call order. */
  readonly sequence?: string | undefined;
  readonly signal: AbortSignal | undefined;
  /** Makes the request, which must be safe to repeat. */
  request(signal: AbortSignal): Promise<Reply>;
}

/** What is known of a submission that has not succeeded. */
interface Attempts {
  inFlight: boolean;
  mayBeStored: boolean;
  outage?: WaggleError;
}

/** Sends what needs a request of its own, with the retries, the time limit and the errors of a producer. */
export class Sender {
  readonly #timeoutMs: number;
  readonly #requests = new Semaphore(MAX_REQUESTS);
  /** For each busy sequence, resolves when its submissions so far have ended. */
  readonly #tails = new Map<string, Promise<void>>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Returns the broker's reply. */
  send<Reply>(submission: Submission<Reply>): Promise<Reply> {
    const { sequence } = submission;
    if (sequence === undefined) {
      return this.#sendAfter(Promise.resolve(), submission);
    }

    const earlier = this.#tails.get(sequence) ?? Promise.resolve();
    const sending = this.#sendAfter(earlier, submission);
    const tail = Promise.allSettled([earlier, sending]).then(() => {
      if (this.#tails.get(sequence) === tail) {
        this.#tails.delete(sequence);
      }
    });
    this.#tails.set(sequence, tail);
    return sending;
  }

  async #sendAfter<Reply>(earlier: Promise<void>, submission: Submission<Reply>): Promise<Reply> {
    const { signal } = submission;
    signal?.throwIfAborted();

    const attempts: Attempts = { inFlight: false, mayBeStored: false };
    const ended = new AbortController();
    const end = (reason: unknown): void => {
      attempts.mayBeStored ||= attempts.inFlight;
      ended.abort(reason);
    };
    const stopListening = onAbort(signal, () => end(signal?.reason));
    const deadline = new ResponseTimeout(() => end(this.#timeoutError(attempts.outage)), this.#timeoutMs);

    try {
      await abortable(earlier, ended.signal);
      return await this.#requests.run(() => retry(submission, attempts, ended.signal), ended.signal);
    } catch (error) {
      if (attempts.mayBeStored && signal?.aborted) {
        throw abortedInFlight(signal);
      }
      throw attempts.mayBeStored && error instanceof WaggleError ? withUnknownOutcome(error) : error;
    } finally {
      deadline.clear();
      stopListening();
    }
  }

  #timeoutError(cause: WaggleError | undefined): UnavailableError {
    const why = cause?.message ?? "no response from the brokers";
    const message = `the submit was not confirmed within ${this.#timeoutMs} ms: ${why}`;
    return new UnavailableError(message, { status: cause?.status, code: "send_timeout", reason: cause?.reason, cause });
  }
}

async function retry<Reply>(submission: Submission<Reply>, attempts: Attempts, signal: AbortSignal): Promise<Reply> {
  for (let retries = 0; ; retries++) {
    try {
      for (const declaration of submission.declarations) {
        await abortable(declaration.require(), signal);
      }

      attempts.inFlight = true;
      return await submission.request(signal);
    } catch (error) {
      if (!isOutage(error)) {
        throw error;
      }

      attempts.mayBeStored ||= attempts.inFlight && error.outcomeUnknown;
      attempts.inFlight = false;
      attempts.outage = error;
      await sleep(Math.max(backoffMs(retries, 20, 1000), error.retryAfterMs ?? 0), signal);
    }
  }
}
