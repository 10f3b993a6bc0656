// Push requests that stay in order with messages in a broker's spool.
import {
  InvalidRequestError,
  OrderLostError,
  UnavailableError,
  UnsupportedError,
  WaggleError,
  withUnknownOutcome,
} from "./errors.js";
import { itemsJson, type Message, type SendResult } from "./message.js";
import { errorOfReason, isRetryableReason } from "./refusal.js";
import { readJson, type Transport } from "./transport.js";

/** A request ends after the message that reaches this size. */
export const BATCH_BYTES = 1 << 20;
const MAX_COPY_BYTES = 64 << 20;
/** The copies of an idle queue are dropped, because a much later resend could miss the deduplication window. */
const COPY_TTL_MS = 10 * 60_000;
/** How often a load balancer may pick another broker before the producer moves. */
const BROKER_TRIES = 12;

const ORIGIN_GONE = "the broker that spooled earlier messages is unavailable";
const STATUSES = ["queued", "duplicate", "scheduled", "buffered", "failed"];

/** One item of a push response. */
export interface ItemResult {
  status: SendResult["status"] | "failed";
  message_id: string;
  timerKey?: string;
  cause?: string;
  reason?: string;
  detail?: string;
}

/** A push response, with a result for each message. */
export interface Pushed {
  results: ItemResult[];
  /** Whether an earlier attempt may have stored the messages. */
  repeated: boolean;
  origin: Origin;
}

/** A broker process and the URL through which it responded. The process is null if a proxy hides its name. */
interface Origin {
  url: string;
  process: string | null;
}

/** The messages that one broker has buffered and may not have replayed. */
interface Spooled {
  origin: Origin;
  /** Undefined once the copies have been dropped. */
  copies: Message[] | undefined;
  bytes: number;
}

/** Returns the error of a failed item. */
export function errorOfItem(result: ItemResult): WaggleError {
  const reason = result.cause ?? result.reason;
  return errorOfReason(`the message was not confirmed: ${result.detail ?? reason ?? "see the broker's log"}`, reason);
}

/** Returns the messages from start on that fit into one request. */
export function nextRequest<T extends { bytes: number }>(messages: readonly T[], start = 0): T[] {
  let end = start;
  for (let bytes = 0; end < messages.length && bytes < BATCH_BYTES; end++) {
    bytes += messages[end]?.bytes ?? 0;
  }
  return messages.slice(start, end);
}

/**
 * Pushes to one queue, one request at a time. After a broker has spooled messages, it stays with that broker. If it
 * has to move, it sends them again first: whichever copy is stored second is a duplicate, and the order holds.
 */
export class Pusher {
  readonly #transport: Transport;
  readonly #queue: string;
  readonly #signal: AbortSignal;
  #spooled: Spooled | undefined;
  #copyExpiry: NodeJS.Timeout | undefined;

  constructor(transport: Transport, queue: string, signal: AbortSignal) {
    this.#transport = transport;
    this.#queue = queue;
    this.#signal = signal;
  }

  /** Whether later messages have to follow earlier ones into a spool. */
  get followsSpool(): boolean {
    return this.#spooled !== undefined;
  }

  /** Makes one attempt to store the messages. */
  async push(messages: Message[]): Promise<Pushed> {
    let mayBeStored = false;
    const noteFailure = (error: WaggleError): void => {
      mayBeStored ||= error.outcomeUnknown;
    };

    try {
      let pushed = await this.#pushTo(this.#spooled?.origin, messages, noteFailure);
      if (pushed === undefined) {
        await this.#move();
        pushed = await this.#pushTo(this.#spooled?.origin, messages, noteFailure);
      }
      if (pushed === undefined) {
        throw new UnavailableError(ORIGIN_GONE);
      }

      this.#remember(noteSpooled(this.#spooled, messages, pushed));
      pushed.repeated ||= mayBeStored;
      return pushed;
    } catch (error) {
      throw mayBeStored && error instanceof WaggleError ? withUnknownOutcome(error) : error;
    }
  }

  /** Resends the copies of the spooled messages to any broker. */
  async #move(): Promise<void> {
    const copies = this.#spooled?.copies;
    if (copies === undefined) {
      throw this.#giveUpOrder(undefined);
    }

    try {
      this.#remember(await this.#resend(copies));
    } catch (error) {
      // Copies that are refused for good would otherwise fail every later send.
      const isPermanent = error instanceof WaggleError && !error.retryable && error.status !== 401;
      throw isPermanent ? this.#giveUpOrder(error) : error;
    }
  }

  #giveUpOrder(cause: WaggleError | undefined): OrderLostError {
    this.#remember(undefined);
    return new OrderLostError(
      "the broker that spooled earlier messages is gone; later sends may overtake them until its spool is replayed",
      { cause },
    );
  }

  async #resend(copies: Message[]): Promise<Spooled | undefined> {
    let moved: Spooled | undefined;
    for (let sent = 0; sent < copies.length;) {
      const messages = nextRequest(copies, sent);
      const pushed = await this.#pushTo(moved?.origin, messages, () => {});
      if (pushed === undefined) {
        throw new UnavailableError(ORIGIN_GONE);
      }

      const failed = pushed.results.find((result) => result.status === "failed");
      if (failed !== undefined) {
        throw errorOfItem(failed);
      }

      moved = noteSpooled(moved, messages, pushed);
      sent += messages.length;
    }
    return moved;
  }

  #remember(spooled: Spooled | undefined): void {
    clearTimeout(this.#copyExpiry);
    this.#spooled = spooled;

    if (spooled !== undefined) {
      this.#copyExpiry = setTimeout(dropCopies, COPY_TTL_MS, spooled).unref();
    }
  }

  /** Returns undefined if the origin cannot be reached. Without an origin, any broker will do. */
  async #pushTo(
    origin: Origin | undefined,
    messages: Message[],
    noteFailure: (error: WaggleError) => void,
  ): Promise<Pushed | undefined> {
    for (let tries = 0; tries < BROKER_TRIES; tries++) {
      try {
        return await this.#request(origin, messages);
      } catch (error) {
        if (origin === undefined || !(error instanceof WaggleError) || !isOriginGone(origin, error)) {
          throw await this.#explain(error, messages);
        }

        noteFailure(error);
        if (error.status !== 421) {
          break;
        }
      }
    }
    return undefined;
  }

  /** Returns the error to throw. A broker before 0.4.0 refuses a binary push as invalid, without the remedy. */
  async #explain(error: unknown, messages: Message[]): Promise<unknown> {
    if (!(error instanceof InvalidRequestError) || !messages.some((message) => message.isBinary)) {
      return error;
    }

    const refusal = await this.#transport.requireBinarySupport(this.#signal).catch((thrown: unknown) => thrown);
    return refusal instanceof UnsupportedError && !error.outcomeUnknown ? refusal : error;
  }

  async #request(origin: Origin | undefined, messages: Message[]): Promise<Pushed> {
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/push",
      body: `{"items":${itemsJson(messages)}}`,
      headers: origin?.process ? { "waggle-if-broker": origin.process } : undefined,
      affinity: this.#queue,
      preferUrl: origin?.url,
      onlyPreferred: origin?.process === null,
      signal: this.#signal,
      repeatable: true,
      messageRoute: true,
      rounds: 1,
    });

    let results: ItemResult[];
    try {
      const isComplete = (body: ItemResult[]) => body.length === messages.length;
      results = readJson(response, (body) => isComplete(body) && body.every((item) => STATUSES.includes(item.status)));
    } catch (error) {
      this.#transport.reportFailure(response.url, "its response was unexpected");
      throw error;
    }

    // Perhaps only this broker has lost its database.
    if (origin === undefined && results.some((item) => item.status === "failed" && isRetryableReason(item.cause))) {
      this.#transport.reportFailure(response.url, "it could not store messages");
    }

    const process = response.headers.get("waggle-broker");
    return { results, repeated: response.repeated, origin: { url: response.url, process } };
  }
}

/** Another broker refuses a request for a named process with 421. An unnamed one is known only by its URL. */
function isOriginGone(origin: Origin, error: WaggleError): boolean {
  return origin.process === null ? error.retryable && error.status !== 429 : error.status === 421;
}

/** Returns what is spooled after a response. */
function noteSpooled(before: Spooled | undefined, messages: Message[], pushed: Pushed): Spooled | undefined {
  const buffered = messages.filter((_, index) => pushed.results[index]?.status === "buffered");
  if (buffered.length === 0) {
    // A broker stores a queue's messages directly only after it has replayed the spooled ones.
    const isReplayed = pushed.results.some((result) => result.status !== "failed");
    return isReplayed ? undefined : before;
  }

  const spooled = before ?? { origin: pushed.origin, copies: [], bytes: 0 };
  for (const message of buffered) {
    spooled.copies?.push(message);
    spooled.bytes += message.bytes;
  }
  if (spooled.bytes > MAX_COPY_BYTES) {
    dropCopies(spooled);
  }
  return spooled;
}

function dropCopies(spooled: Spooled): void {
  spooled.copies = undefined;
}
