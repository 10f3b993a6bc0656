import { randomUUID } from "node:crypto";
import { Client } from "../client.js";
import { ClosedError, UnsupportedError } from "../errors.js";
import { parseJson, stringifyJson } from "../json.js";
import type { SendResult } from "../message.js";
import { Queue } from "../queue.js";
import type { TransportRequest, TransportResponse } from "../request.js";
import { submitsOf } from "../submits.js";
import { transportOf } from "../transport.js";
import { type SentMessage, sentMessageOf, type WireItem, wireItemOf } from "./sent-message.js";

interface WireTransaction {
  operations: [{ items: WireItem[] }, ...{ type: "ack" }[]];
  kv: unknown[];
  timers: unknown[];
}

/**
 * A Client that records sends, also those of transactions, and never opens a socket. It checks and encodes them as the
 * real one does, but drops no duplicates. Any call that needs a broker fails with an UnsupportedError.
 */
export class RecordingClient extends Client {
  #sent: SentMessage[] = [];
  #failure: Error | undefined;
  #isClosed = false;

  /** Creates a client without messages. */
  constructor() {
    super();
    transportOf(this).divert((request) => this.#respond(request));
  }

  /** Returns the messages of one queue, or of all, in the order in which they were sent. */
  sent<T = unknown>(queue?: string): SentMessage<T>[] {
    return this.#sent.filter((message) => queue === undefined || message.queue === queue) as SentMessage<T>[];
  }

  /** Discards the recorded messages. */
  clear(): void {
    this.#sent = [];
  }

  /** Makes sends and commits fail at once with the error, and record nothing. `undefined` ends that. */
  failSends(error: Error | undefined): void {
    this.#failure = error;
  }

  /** Returns a handle whose sends are recorded. They use no timer, so they also work with fake ones. */
  override queue<T = unknown>(name: string): Queue<T> {
    return new Queue(name, transportOf(this), async (messages, signal) => {
      signal?.throwIfAborted();
      return this.#record(messages.map(wireItemOf));
    });
  }

  /** Refuses further calls with a ClosedError. The recorded messages remain. */
  override close(): Promise<void> {
    this.#isClosed = true;
    return super.close();
  }

  #record(items: WireItem[]): SendResult[] {
    if (this.#isClosed && submitsOf(transportOf(this)).isIdle) {
      throw new ClosedError("the client is closed; create a new one");
    }
    if (this.#failure !== undefined) {
      throw this.#failure;
    }

    for (const item of items) {
      this.#sent.push(sentMessageOf(item));
    }
    return items.map(resultOf);
  }

  #respond({ method, path, body = "" }: TransportRequest): TransportResponse {
    // Only the check for binary support pushes, and it has no items.
    if (path === "/api/v1/push") {
      return responseOf([]);
    }
    if (path === "/api/v1/tasks/declare") {
      return responseOf({ warnings: [] });
    }
    if (path !== "/api/v1/transaction") {
      throw needsBroker(`${method} ${path}`);
    }

    const { operations, kv, timers } = parseJson(body) as WireTransaction;
    if (kv.length > 0 || timers.length > 0) {
      throw needsBroker("a transaction with key-value or timer operations");
    }

    const [push, ...acks] = operations;
    const sends = this.#record(push.items).map((result) => ({ type: "push", ...result }));
    return responseOf({ success: true, results: [...sends, ...acks.map(({ type }) => ({ type }))] });
  }
}

function resultOf({ transactionId, delayMs, deliverAt }: WireItem): SendResult {
  const messageId = randomUUID();
  if (delayMs === undefined && deliverAt === undefined) {
    return { status: "queued", transactionId, messageId };
  }
  return { status: "scheduled", transactionId, messageId, timerKey: messageId };
}

/** Returns a successful response with a JSON body. */
export function responseOf(content: unknown): TransportResponse {
  const headers = new Headers({ "waggle-delayed-push": "true" });
  return { status: 200, headers, body: Buffer.from(stringifyJson(content)), url: "RecordingClient", repeated: false };
}

function needsBroker(what: string): UnsupportedError {
  return new UnsupportedError(`${what} needs a broker, and a RecordingClient only records sends; use \`waggle dev\``);
}
