// Batching, ordering and retries of sends.

import { setImmediate as nextTurn } from "node:timers/promises";
import { Deadlines } from "./deadlines.js";
import { delayIgnoredError, OrderLostError, UnavailableError, WaggleError, withUnknownOutcome } from "./errors.js";
import { abortedInFlight } from "./failure.js";
import { type Message, type SendResult, SPREAD_PARTITIONS } from "./message.js";
import { BATCH_BYTES, errorOfItem, type ItemResult, nextRequest, Pusher } from "./push.js";
import type { Transport } from "./transport.js";
import { backoffMs, onAbort, sleep } from "./wait.js";

/** What the producers of one client share. */
export interface ProducerSettings {
  transport: Transport;
  sendTimeoutMs: number;
  maxPendingBytes: number;
  /** Ends requests that no send waits for any more, when the client closes. */
  closed: AbortSignal;
}

/** A message of a send, and its result once it is stored. */
interface Entry {
  send: Send;
  message: Message;
  bytes: number;
  result?: SendResult;
}

/** One call of send or sendMany. */
class Send {
  readonly entries: Entry[];
  readonly bytes: number;
  readonly promise: Promise<SendResult[]>;
  /** The number of entries without a result. */
  remaining: number;
  /** Whether a request with some of the messages is running. */
  inFlight = false;
  /** Whether an attempt has stored some of the messages, or may have. */
  mayBeStored = false;
  ended = false;
  /** Runs when the send ends. */
  cleanUp = (): void => {};
  readonly #outcome = Promise.withResolvers<SendResult[]>();

  constructor(messages: Message[]) {
    this.entries = messages.map((message) => ({ send: this, message, bytes: message.bytes }));
    this.bytes = messages.reduce((sum, message) => sum + message.bytes, 0);
    this.remaining = messages.length;
    this.promise = this.#outcome.promise;
  }

  /** Records that a message is stored, and ends the send after the last one. */
  confirm(entry: Entry, status: SendResult["status"], item: ItemResult): void {
    entry.result = { status, transactionId: entry.message.transactionId, messageId: item.message_id };
    if (item.timerKey) {
      entry.result.timerKey = item.timerKey;
    }

    this.mayBeStored = true;
    this.remaining--;
    if (this.remaining > 0 || !this.#end()) {
      return;
    }

    if (this.entries.some(({ message, result }) => message.isDelayed && !result?.timerKey)) {
      this.#outcome.reject(delayIgnoredError());
    } else {
      this.#outcome.resolve(this.entries.map(({ result }) => result as SendResult));
    }
  }

  fail(error: WaggleError): void {
    if (this.#end()) {
      this.#outcome.reject(this.inFlight || this.mayBeStored ? withUnknownOutcome(error) : error);
    }
  }

  abort(signal: AbortSignal): void {
    if (this.#end()) {
      this.#outcome.reject(this.inFlight || this.mayBeStored ? abortedInFlight(signal) : signal.reason);
    }
  }

  /** Returns false if the send had already ended. */
  #end(): boolean {
    if (this.ended) {
      return false;
    }

    this.ended = true;
    this.cleanUp();
    return true;
  }
}

/**
 * Sends to one queue. It keeps one request in flight, which orders the messages. Sends that arrive meanwhile form the
 * next request.
 */
export class Producer {
  readonly #settings: ProducerSettings;
  readonly #pusher: Pusher;
  readonly #onIdle: () => void;
  /** The sends that have not ended, in call order. The first ones form the current batch. */
  readonly #pending = new Set<Send>();
  readonly #deadlines = new Deadlines<Send>((send) => send.fail(this.#timeoutError()));
  #pendingBytes = 0;
  /** Whether a send has been accepted since the caller last yielded. */
  #inBurst = false;
  #flushing = false;
  /** The failure that the current batch is waiting out. */
  #lastError: WaggleError | undefined;

  /** onIdle is called when the producer holds nothing that a new one would lack. */
  constructor(settings: ProducerSettings, queue: string, onIdle: () => void) {
    this.#settings = settings;
    this.#pusher = new Pusher(settings.transport, queue, settings.closed);
    this.#onIdle = onIdle;
  }

  /** Takes the messages' place in the order at once, and resolves when all are durable. */
  send(messages: Message[], signal: AbortSignal | undefined, spentMs = 0): Promise<SendResult[]> {
    const { maxPendingBytes, sendTimeoutMs } = this.#settings;
    const send = new Send(messages);

    if (!this.#inBurst && this.#pending.size > 0 && this.#pendingBytes + send.bytes > maxPendingBytes) {
      const message = `over ${maxPendingBytes} bytes wait for this queue; await sends, or raise maxPendingBytes`;
      send.fail(new UnavailableError(message, { code: "buffer_full", cause: this.#lastError }));
      return send.promise;
    }

    // Sends that are started together, as for Promise.all, count as one: the caller has no chance to slow down.
    if (!this.#inBurst) {
      this.#inBurst = true;
      queueMicrotask(() => {
        this.#inBurst = false;
      });
    }

    const stopListening = onAbort(signal, () => send.abort(signal as AbortSignal));
    const endWait = this.#deadlines.add(send, sendTimeoutMs - spentMs);
    this.#pending.add(send);
    this.#pendingBytes += send.bytes;
    send.cleanUp = () => {
      stopListening();
      endWait();
      this.#pending.delete(send);
      this.#pendingBytes -= send.bytes;
    };

    if (!this.#flushing) {
      this.#flushing = true;
      void this.#flush();
    }
    return send.promise;
  }

  /** Resolves when the sends so far have ended. */
  async drain(): Promise<void> {
    await Promise.allSettled([...this.#pending].map((send) => send.promise));
  }

  #timeoutError(): UnavailableError {
    const cause = this.#lastError;
    const why = cause?.message ?? "no response from the brokers";
    const message = `the send was not confirmed within ${this.#settings.sendTimeoutMs} ms: ${why}`;
    return new UnavailableError(message, { status: cause?.status, code: "send_timeout", reason: cause?.reason, cause });
  }

  async #flush(): Promise<void> {
    for (;;) {
      // This lets the other sends of this turn, and the callers of the last request, join the batch.
      await nextTurn();
      if (this.#pending.size === 0) {
        break;
      }
      await this.#deliver(this.#takeBatch());
    }

    this.#flushing = false;
    if (!this.#pusher.followsSpool) {
      this.#onIdle();
    }
  }

  /** The messages without a key share a partition, so that the broker commits them together. */
  #takeBatch(): Send[] {
    const partition = String(Math.floor(Math.random() * SPREAD_PARTITIONS));
    const batch: Send[] = [];
    let bytes = 0;

    for (const send of this.#pending) {
      for (const { message } of send.entries) {
        message.partition ??= message.key === undefined ? partition : undefined;
      }

      batch.push(send);
      bytes += send.bytes;
      if (bytes >= BATCH_BYTES) {
        break;
      }
    }
    return batch;
  }

  /** Retries until every send of the batch has ended. */
  async #deliver(batch: Send[]): Promise<void> {
    let retries = 0;

    for (let sends = unfinished(batch); sends.length > 0; sends = unfinished(sends)) {
      const error = await this.#attempt(sends);
      this.#lastError = error?.retryable ? error : undefined;

      if (error === undefined) {
        retries = 0;
      } else if (error.retryable) {
        await this.#pause(Math.max(backoffMs(retries++, 20, 1000), error.retryAfterMs ?? 0));
      } else if (sends.length === 1 || concernsEverySend(error)) {
        for (const send of sends) {
          send.fail(error);
        }
      } else {
        // Halving finds the sends that cause the error, and keeps the order of the others.
        const middle = Math.ceil(sends.length / 2);
        await this.#deliver(sends.slice(0, middle));
        await this.#deliver(sends.slice(middle));
      }
    }
  }

  /** Waits in steps, so that a long Retry-After does not keep the process alive after the last send has ended. */
  async #pause(ms: number): Promise<void> {
    for (let left = ms; left > 0 && this.#pending.size > 0; left -= 100) {
      await sleep(Math.min(left, 100));
    }
  }

  /** Sends one request and returns its error, a permanent one if there is any. */
  async #attempt(sends: Send[]): Promise<WaggleError | undefined> {
    const entries = nextRequest(unconfirmed(sends));
    for (const { send } of entries) {
      send.inFlight = true;
    }

    try {
      const { results, repeated } = await this.#pusher.push(entries.map((entry) => entry.message));
      return recordResults(entries, results, repeated);
    } catch (cause) {
      const error = cause instanceof WaggleError ? cause : unexpectedError(cause);
      for (const { send } of entries) {
        send.mayBeStored ||= error.outcomeUnknown;
      }
      return error;
    } finally {
      for (const { send } of entries) {
        send.inFlight = false;
      }
    }
  }
}

/** Reports whether a permanent error would recur with any part of the batch. */
function concernsEverySend(error: WaggleError): boolean {
  const isForbidden = error.status === 403 && error.code !== "timer_horizon_exceeded";
  return error instanceof OrderLostError || error.status === 401 || isForbidden;
}

function unfinished(sends: Send[]): Send[] {
  return sends.filter((send) => !send.ended);
}

function unconfirmed(sends: Send[]): Entry[] {
  const entries: Entry[] = [];
  for (const send of sends) {
    for (const entry of send.entries) {
      if (entry.result === undefined) {
        entries.push(entry);
      }
    }
  }
  return entries;
}

function recordResults(entries: Entry[], results: ItemResult[], repeated: boolean): WaggleError | undefined {
  let failure: WaggleError | undefined;

  for (const [index, entry] of entries.entries()) {
    const item = results[index] as ItemResult;
    if (item.status !== "failed") {
      entry.send.confirm(entry, item.status, item);
      continue;
    }

    const error = errorOfItem(item);
    entry.send.mayBeStored ||= repeated || error.outcomeUnknown;
    if (failure === undefined || failure.retryable) {
      failure = error;
    }
  }
  return failure;
}

function unexpectedError(cause: unknown): WaggleError {
  return new WaggleError("the send failed unexpectedly; see this error's cause", { cause, outcomeUnknown: true });
}
