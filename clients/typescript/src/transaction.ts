// Sends, acks, key-value operations and timers that commit together or not at all.

import { checkName, checkOptions } from "./check.js";
import { DuplicateError, delayIgnoredError, InvalidRequestError, LeaseLostError, type WaggleError } from "./errors.js";
import { stringifyJson } from "./json.js";
import * as kv from "./kv.js";
import {
  encodeMessage,
  itemsJson,
  MESSAGE_OPTIONS,
  type Message,
  type MessageOptions,
  type SendResult,
} from "./message.js";
import { errorOfReason, printable } from "./refusal.js";
import { begin, isSettled, type Settlement, settle } from "./settlement.js";
import * as timers from "./timers.js";
import { type CallOptions, readJson, signalOf, type Transport } from "./transport.js";
import { describe } from "./worker/outcomes.js";
import { jobResults } from "./worker/reports.js";

/** The fields of a worker's job that its ack needs. */
export interface Ackable {
  readonly queue: string;
  readonly transactionId: string;
  readonly partitionId: string;
  readonly leaseId: string;
  readonly group?: string | undefined;
  readonly offset?: number | bigint | undefined;
}

/** The result of a key-value operation in a transaction. */
export type TransactionKvResult =
  { type: "read"; key: string; entry: kv.KvEntry | undefined } | ({ type: "write" } & kv.KvWriteResult);

/** The result of a timer operation in a transaction. */
export type TransactionTimerResult = timers.ScheduledTimer | { status: "cancelled" | "absent"; timerKey: string };

/** The results of a transaction. Each list is in the order in which its operations were added. */
export interface TransactionResult {
  /** A message that repeats the transaction ID of an earlier one in this transaction is a `duplicate`. */
  sends: SendResult[];
  kv: TransactionKvResult[];
  timers: TransactionTimerResult[];
}

interface WireSendResult {
  transactionId: string;
  messageId: string;
  timerKey?: string;
  duplicate?: boolean;
}

type WireResult =
  | ({ type: "push" } & WireSendResult)
  | { type: "ack" }
  | ({ type: "kv" } & kv.WireKvResult)
  | ({ type: "timer" } & timers.WireTimerResult);

interface WireTransaction extends kv.WirePrecondition {
  success: boolean;
  results: WireResult[];
  reason?: string;
  cause?: string;
  error?: string;
}

/**
 * Collects operations for one commit. Get one from `client.transaction()`. Each method encodes its arguments at once.
 * The limits are 10,000 sends and acks, 256 delayed sends, 64 key-value operations and 64 timer operations.
 */
export class Transaction {
  readonly #transport: Transport;
  readonly #messages: Message[] = [];
  /** Each job's ack without its result, which the handler may set until the commit. */
  readonly #acks = new Map<Ackable, { status: Settlement; [field: string]: unknown }>();
  readonly #kv: string[] = [];
  readonly #timers: string[] = [];
  #affinity: string | undefined;
  #hasBinary = false;
  #state: "open" | "committing" | "failed" | "committed" = "open";

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Adds a message. It is never spooled, and has no order with sends that are still waiting in the client. */
  send(queue: string, data: unknown, options: MessageOptions = {}): this {
    this.#checkOpen();
    checkOptions(options, MESSAGE_OPTIONS);

    const message = encodeMessage(checkName("the queue name", queue), data, options);
    this.#messages.push(message);
    this.#hasBinary ||= message.isBinary;
    this.#affinity ??= queue;
    return this;
  }

  /**
   * Completes a job, and rolls the transaction back if its lease has ended. Pass the object that the handler got, not
   * a copy. After the commit, the worker leaves the job alone, even if the handler throws.
   */
  ack(job: Ackable): this {
    return this.#addAck(job, "completed", undefined);
  }

  /** Is `ack`, but dead-letters the job. The reason is a text or an error. */
  deadLetter(job: Ackable, reason: unknown): this {
    return this.#addAck(job, "dlq", describe(reason));
  }

  /** Reads a key. It sees the earlier writes of this transaction. */
  kvGet(namespace: string, key: string): this {
    return this.#add(this.#kv, kv.getOperation(namespace, key));
  }

  /** Sets a key. If its condition fails, the transaction rolls back, unless `required` is false. */
  kvPut(namespace: string, key: string, value: unknown, options: kv.KvPutOptions = {}): this {
    return this.#add(this.#kv, kv.putOperation(namespace, key, value, options, true));
  }

  /** Sets a key unless it exists. If it does, the transaction rolls back, unless `required` is false. */
  kvPutIfAbsent(namespace: string, key: string, value: unknown, options: kv.KvCreateOptions = {}): this {
    return this.#add(this.#kv, kv.putIfAbsentOperation(namespace, key, value, options, true));
  }

  /** Adds to a number. An absent key counts as 0. `required` is as in `kvPut`. */
  kvIncrement(namespace: string, key: string, delta: number | bigint = 1, options: kv.KvIncrementOptions = {}): this {
    return this.#add(this.#kv, kv.incrementOperation(namespace, key, delta, options, true));
  }

  /** Removes a key. `required` is as in `kvPut`. */
  kvDelete(namespace: string, key: string, options: kv.KvDeleteOptions = {}): this {
    return this.#add(this.#kv, kv.deleteOperation(namespace, key, options, true));
  }

  /** Stores a timer, or replaces the queue's timer with this key. */
  scheduleTimer(queue: string, timerKey: string, data: unknown, options: timers.TimerOptions): this {
    this.#add(this.#timers, timers.scheduleOperation(queue, timerKey, data, options));
    this.#hasBinary ||= data instanceof Uint8Array;
    return this;
  }

  /** Removes a timer that has not fired. */
  cancelTimer(queue: string, timerKey: string): this {
    return this.#add(this.#timers, timers.cancelOperation(queue, timerKey));
  }

  /**
   * Commits the operations. A rollback is a DuplicateError, LeaseLostError or PreconditionError. The request is not
   * retried once it may have been applied; the error then has `outcomeUnknown`. You may call commit again after an
   * error. If the transaction has a send and had committed after all, that call throws a DuplicateError.
   */
  async commit(options: CallOptions = {}): Promise<TransactionResult> {
    const signal = signalOf(options);
    if (this.#state === "committing" || this.#state === "committed") {
      throw new InvalidRequestError("commit has already been called; start another transaction");
    }
    this.#state = "committing";

    const committing = this.#request(signal);
    for (const job of this.#acks.keys()) {
      begin(job, committing);
    }

    let results: WireResult[];
    try {
      results = await committing;
      this.#state = "committed";
    } catch (error) {
      this.#state = "failed";
      throw error;
    }

    const result = splitResults(results);
    if (this.#messages.some((message, index) => message.isDelayed && !result.sends[index]?.timerKey)) {
      throw delayIgnoredError();
    }
    return result;
  }

  #addAck(job: Ackable, status: Settlement, error: string | undefined): this {
    this.#checkOpen();

    // The broker does not check an ack that names no lease.
    if (!job?.leaseId || !job.partitionId || typeof job.transactionId !== "string") {
      throw new InvalidRequestError("ack needs the job that a worker passed to its handler");
    }
    if (isSettled(job)) {
      throw new InvalidRequestError("an earlier transaction has acknowledged this job; ack it only once");
    }

    const { transactionId, partitionId, leaseId, offset } = job;
    const ack = { type: "ack", status, transactionId, partitionId, leaseId, offset, error };
    // With partition delivery, this keeps the job's earlier failures from counting against the next job.
    const sequential = offset === undefined ? true : undefined;
    this.#acks.set(job, { ...ack, sequential, consumerGroup: job.group || undefined });
    this.#affinity ??= job.queue;
    return this;
  }

  #add(operations: string[], operation: string): this {
    this.#checkOpen();
    operations.push(operation);
    return this;
  }

  #checkOpen(): void {
    if (this.#state !== "open") {
      throw new InvalidRequestError("cannot add to a transaction after commit; start another one");
    }
  }

  async #request(signal: AbortSignal | undefined): Promise<WireResult[]> {
    if (this.#hasBinary) {
      await this.#transport.requireBinarySupport(signal);
    }

    const acks = [...this.#acks].map(([job, ack]) => stringifyJson({ ...ack, result: jobResults.get(job)?.json }));
    const operations = [`{"type":"push","items":${itemsJson(this.#messages)}}`, ...acks];
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/transaction",
      body: `{"operations":[${operations.join()}],"kv":[${this.#kv.join()}],"timers":[${this.#timers.join()}]}`,
      affinity: this.#affinity,
      signal,
      repeatable: false,
      hasOutcome: true,
    });

    const firstKvIndex = this.#messages.length + this.#acks.size;
    const count = firstKvIndex + this.#kv.length + this.#timers.length;
    const body = readJson<WireTransaction>(response, ({ success, reason, results }) =>
      success === false ? typeof reason === "string" : success === true && results.length === count,
    );
    if (!body.success) {
      throw errorOfRollback(body, firstKvIndex);
    }

    for (const [job, { status }] of this.#acks) {
      settle(job, status);
      jobResults.get(job)?.dropLog?.inspect(response.headers);
    }
    return body.results;
  }
}

function errorOfRollback(body: WireTransaction, firstKvIndex: number): WaggleError {
  const { reason } = body;
  const text = printable(String(body.error ?? reason));

  switch (reason) {
    case "duplicate":
      return new DuplicateError(`the transaction rolled back: ${text}`, { reason });
    case "ack_rejected":
      return new LeaseLostError(`the transaction rolled back: ${text}`, { reason });
    case "kv_precondition":
      return kv.preconditionError(body, firstKvIndex);
    default:
      return errorOfReason(`the transaction failed: ${text}`, body.cause ?? "outcome_unknown");
  }
}

function splitResults(results: WireResult[]): TransactionResult {
  const split: TransactionResult = { sends: [], kv: [], timers: [] };

  for (const result of results) {
    if (result.type === "push") {
      split.sends.push(sendResultOf(result));
    } else if (result.type === "kv") {
      split.kv.push(kvResultOf(result));
    } else if (result.type === "timer") {
      split.timers.push(timerResultOf(result));
    }
  }
  return split;
}

function sendResultOf({ transactionId, messageId, timerKey, duplicate }: WireSendResult): SendResult {
  if (timerKey) {
    return { status: duplicate ? "duplicate" : "scheduled", transactionId, messageId, timerKey };
  }
  return { status: duplicate ? "duplicate" : "queued", transactionId, messageId };
}

function kvResultOf(result: kv.WireKvResult): TransactionKvResult {
  if (result.op === "get") {
    return { type: "read", key: result.key, entry: result.found ? kv.entryOf(result) : undefined };
  }
  return { type: "write", ...kv.writeResultOf(result) };
}

function timerResultOf(result: timers.WireTimerResult): TransactionTimerResult {
  const { status, timerKey } = result;
  return status === "cancelled" || status === "absent" ? { status, timerKey } : timers.scheduledTimerOf(result);
}
