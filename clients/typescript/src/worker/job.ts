import { parseJson, type RawJson } from "../json.js";
import type { Message } from "./compact.js";
import { idempotencyKeyOf } from "./identity.js";
import { type DropLog, encodeReport, jobResults } from "./reports.js";

/** One delivery of a message to a handler. */
export interface Job<T = unknown> {
  /** The payload: parsed JSON, a string for text, a Uint8Array for binary, or null. It is not checked against T. */
  readonly data: T;
  /** The payload exactly as the producer sent it. */
  readonly bytes: Uint8Array;
  /** The key, if the message has one and it is text. */
  readonly key: string | undefined;
  /** The headers. The object is empty if there are none. */
  readonly headers: Readonly<Record<string, string>>;
  /** The schema version, if the producer gave one. */
  readonly schemaVersion: number | undefined;
  /** The number of this delivery, from 1. */
  readonly attempt: number;
  /** The message's ID. Retries keep it, but the replay of a dead letter can change it; see `idempotencyKey`. */
  readonly id: string;
  /** The ID under which the producer's retries are deduplicated. A replay can change it too. */
  readonly transactionId: string;
  /** See DeliveredJob. A worker always sets it, and a job that a test writes as a literal may lack it. */
  readonly idempotencyKey?: string;
  /** The queue's name. */
  readonly queue: string;
  /** The partition's name. */
  readonly partition: string;
  /** When the broker stored the message. */
  readonly createdAt: Date;
  /** The partition's ID, for acks. */
  readonly partitionId: string;
  /** The lease that holds the message, for acks. */
  readonly leaseId: string;
  /** The consumer group, for acks. It is `__QUEUE_MODE__` if the worker has none. */
  readonly group: string;
  /** The position in the partition, for acks. It is undefined with partition delivery. */
  readonly offset: number | undefined;
  /**
   * Aborted when the handler should give up. The reason is a LeaseLostError if another worker may have the job, a
   * JobCancelledError if it was cancelled, a HandlerTimeoutError after `handlerTimeoutMs`, and a ClosedError after
   * `stopTimeoutMs`.
   */
  readonly signal: AbortSignal;
}

/** The job that a worker or `runHandler` passes. Job has only its fields, so that a test can write one as a literal. */
export interface ActiveJob<T = unknown> extends Job<T> {
  /**
   * Sets the value that is stored if this call completes or dead-letters the job. The group needs `historySeconds`.
   * It encodes the value at once, and throws a TooLargeError above 4 MiB of JSON.
   */
  setResult(value: unknown): void;
  /**
   * Reports progress without waiting. While the handler runs, its latest value is sent every 500 ms. The group needs
   * `historySeconds`. It encodes the value at once, and throws a TooLargeError above 4 KiB of JSON.
   */
  progress(value: unknown): void;
}

/** An ActiveJob with the fields that a literal may lack. A handler that is written inline gets this type. */
export interface DeliveredJob<T = unknown> extends ActiveJob<T> {
  /**
   * The job's first message ID, which retries and replays keep. Pass it to a payment provider, or store it with the
   * job's effect, so that a repeat does no harm.
   */
  readonly idempotencyKey: string;
}

/** Processes a job. Returning completes it, and throwing fails it; see also RetryAfter, Snooze and DeadLetter. */
export type Handler<T = unknown> = (job: Job<T>) => unknown;

/** A Handler that may also report a result or progress. Workers take both kinds. */
export type ActiveHandler<T = unknown> = (job: ActiveJob<T>) => unknown;

/** Any handler that a worker can call. */
export type DeliveredHandler<T = unknown> = (job: DeliveredJob<T>) => unknown;

/** Where a message was delivered, and where its reports go. */
export interface Origin {
  readonly queue: string;
  readonly group: string;
  readonly leaseId: string;
  readonly onProgress: (value: RawJson) => void;
  readonly dropLog?: DropLog;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns the job for a message. Throws if the payload does not decode. */
export function createJob<T>(message: Message, origin: Origin, signal: AbortSignal): DeliveredJob<T> {
  const job: Job<T> = {
    data: decodePayload(message) as T,
    bytes: message.payload,
    key: message.key,
    headers: message.headers,
    schemaVersion: message.schemaVersion,
    attempt: message.attempt,
    id: message.id,
    transactionId: message.transactionId,
    idempotencyKey: idempotencyKeyOf(message),
    queue: origin.queue,
    partition: message.partition,
    createdAt: new Date(message.createdAtMs),
    partitionId: message.partitionId,
    leaseId: origin.leaseId,
    group: origin.group,
    offset: message.offset,
    signal,
  };

  const setResult = (value: unknown): void => {
    jobResults.set(job, { json: encodeReport("result", value), dropLog: origin.dropLog });
  };
  const progress = (value: unknown): void => origin.onProgress(encodeReport("progress", value));

  addMethods(job, { setResult, progress });
  return job as DeliveredJob<T>;
}

/** Adds methods to a job. They are not enumerable, so that a handler can pass the fields to another thread. */
export function addMethods(job: Job, methods: Record<string, unknown>): void {
  for (const name in methods) {
    Object.defineProperty(job, name, { value: methods[name], writable: true, configurable: true });
  }
}

function decodePayload(message: Message): unknown {
  switch (message.encoding) {
    case "json":
      return parseJson(utf8.decode(message.payload));
    case "text":
      return utf8.decode(message.payload);
    case "binary":
      return message.payload;
    case "null":
      return null;
  }
}
