// Timers, each of which pushes one message later.
import { checkName, checkOptions } from "./check.js";
import { InvalidRequestError, UnsupportedError } from "./errors.js";
import { parseJson, stringifyJson } from "./json.js";
import type { Page, PageOptions } from "./kv.js";
import {
  decodePayload,
  encodeMetadata,
  encodePayload,
  encodeTime,
  MESSAGE_OPTIONS,
  type MessageOptions,
  type Metadata,
  transactionIdOf,
} from "./message.js";
import { type CallOptions, pathSegment, readJson, signalOf, type Transport } from "./transport.js";

/** The options of a timer's message. It needs either `delayMs` or `deliverAt`. */
export type TimerOptions = MessageOptions & ({ delayMs: number } | { deliverAt: Date });

/** A timer that has been stored. */
export interface ScheduledTimer {
  /** `rescheduled` if it replaced a timer with the same key. */
  status: "scheduled" | "rescheduled";
  timerKey: string;
  transactionId: string;
  /** The ID under which the message will be delivered. */
  messageId: string;
  deliverAt: Date;
}

/** A timer that has not fired, as a listing shows it. */
export interface TimerSummary extends Omit<ScheduledTimer, "status"> {
  partition: string | undefined;
  /** The number of failed attempts to fire. */
  attempts: number;
  lastError: string | undefined;
  /** Whether the timer has failed for good. Scheduling it again revives it. */
  dead: boolean;
}

/** A timer with its message. */
export interface Timer<T = unknown> extends TimerSummary, Omit<Metadata, "partition"> {
  data: T;
}

/** Selects a page of timers. */
export interface TimerListOptions extends PageOptions {
  /** Lists only dead timers. The default is false. */
  dead?: boolean | undefined;
}

/** The result of a timer operation as the broker sends it. A cancel has only the first two fields. */
export interface WireTimerResult {
  status: ScheduledTimer["status"] | "cancelled" | "absent";
  timerKey: string;
  txn: string;
  messageId: string;
  deliverAt: string;
}

interface WireTimer extends WireTimerResult, Omit<Metadata, "partition"> {
  found: boolean;
  partition: string | null;
  attempts: number;
  lastError: string | null;
  dead: boolean;
  payload: string;
  payloadZstd: boolean;
  wire?: { encoding?: string };
}

/** The timers of one queue. Get them from `client.timers(queue)`. */
export class Timers<T = unknown> {
  /** The queue's name. */
  readonly queue: string;
  readonly #transport: Transport;

  constructor(queue: string, transport: Transport) {
    this.queue = checkName("the queue name", queue);
    this.#transport = transport;
  }

  /**
   * Stores a timer, or replaces the one with this key. It is not retried once it may have been applied, because a
   * timer that has fired meanwhile would be delivered again.
   */
  async schedule(timerKey: string, data: T, options: TimerOptions & CallOptions): Promise<ScheduledTimer> {
    checkOptions(options ?? {}, { ...MESSAGE_OPTIONS, signal: true });
    const { signal, ...rest } = options ?? {};
    const operation = scheduleOperation(this.queue, timerKey, data, rest);

    if (data instanceof Uint8Array) {
      await this.#transport.requireBinarySupport(signal);
    }
    return scheduledTimerOf(await this.#run(operation, signal));
  }

  /** Returns true if the timer was removed, and false if it has fired or never existed. */
  async cancel(timerKey: string, options: CallOptions = {}): Promise<boolean> {
    const result = await this.#run(cancelOperation(this.queue, timerKey), signalOf(options));
    return result.status === "cancelled";
  }

  /** Returns the timer, or undefined if it has fired, was cancelled or never existed. */
  async get(timerKey: string, options: CallOptions = {}): Promise<Timer<T> | undefined> {
    const path = `/api/v1/timers/${pathSegment(this.queue)}/${pathSegment(timerKey)}`;
    const response = await this.#transport.request({
      method: "GET",
      path,
      signal: signalOf(options),
      repeatable: true,
    });

    const timer = readJson<WireTimer>(response, ({ found, payload }) => found === false || typeof payload === "string");
    if (!timer.found) {
      return undefined;
    }
    if (timer.payloadZstd) {
      throw new UnsupportedError("the timer's payload is compressed with zstd; read it with `waggle timer get`");
    }

    const data = decodePayload(parseJson(Buffer.from(timer.payload, "base64").toString()), timer.wire) as T;
    return { ...summaryOf(timer), data, key: timer.key, headers: timer.headers, schemaVersion: timer.schemaVersion };
  }

  /** Returns a page of timers by key, without their messages. */
  async list(options: TimerListOptions = {}): Promise<Page<TimerSummary>> {
    checkOptions(options, { after: true, limit: true, dead: true, signal: true });

    const response = await this.#transport.request({
      method: "GET",
      path: `/api/v1/timers/${pathSegment(this.queue)}`,
      query: { after: options.after, limit: options.limit, state: options.dead ? "dead" : undefined },
      signal: options.signal,
      repeatable: true,
    });
    const page = readJson<{ rows: WireTimer[]; nextAfter: string | null }>(response, ({ rows }) => Array.isArray(rows));
    return { items: page.rows.map(summaryOf), nextAfter: page.nextAfter ?? undefined };
  }

  async #run(operation: string, signal: AbortSignal | undefined): Promise<WireTimerResult> {
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/timers",
      body: `[${operation}]`,
      affinity: this.queue,
      signal,
      repeatable: false,
    });
    const body = readJson<{ results: [WireTimerResult] }>(response, ({ results }) => "timerKey" in results[0]);
    return body.results[0];
  }
}

/** Returns the JSON of an operation that stores a timer. */
export function scheduleOperation(queue: string, timerKey: string, data: unknown, options: MessageOptions): string {
  checkOptions(options, MESSAGE_OPTIONS);
  if (options.delayMs === undefined && options.deliverAt === undefined) {
    throw new InvalidRequestError("a timer needs delayMs or deliverAt");
  }

  // Unlike a push, a timer takes its JSON payload as base64.
  const { payload, payloadBase64 } = encodePayload(data);
  return stringifyJson({
    op: "schedule",
    queue: checkName("the queue name", queue),
    timerKey: checkName("the timer key", timerKey),
    txn: transactionIdOf(options),
    ...encodeMetadata(options),
    ...encodeTime(options),
    payload: payload && Buffer.from(payload.text).toString("base64"),
    payloadBase64,
  });
}

/** Returns the JSON of an operation that cancels a timer. */
export function cancelOperation(queue: string, timerKey: string): string {
  checkName("the queue name", queue);
  checkName("the timer key", timerKey);
  return stringifyJson({ op: "cancel", queue, timerKey });
}

/** Converts the result of an operation that stored a timer. */
export function scheduledTimerOf({ status, timerKey, txn, messageId, deliverAt }: WireTimerResult): ScheduledTimer {
  const stored = status as ScheduledTimer["status"];
  return { status: stored, timerKey, transactionId: txn, messageId, deliverAt: new Date(deliverAt) };
}

function summaryOf(timer: WireTimer): TimerSummary {
  return {
    timerKey: timer.timerKey,
    transactionId: timer.txn,
    messageId: timer.messageId,
    deliverAt: new Date(timer.deliverAt),
    partition: timer.partition ?? undefined,
    attempts: timer.attempts,
    lastError: timer.lastError ?? undefined,
    dead: timer.dead,
  };
}
