// The parts of a message that sends, transactions, timers and schedules share.
import { randomUUID } from "node:crypto";
import { checkName, checkText, type OptionNames } from "./check.js";
import { InvalidRequestError } from "./errors.js";
import { RawJson, stringifyJson } from "./json.js";
import { murmur2 } from "./murmur2.js";

/** The number of partitions for messages without a key or partition. */
export const SPREAD_PARTITIONS = 16;
/** The memory that a waiting message takes besides its JSON, roughly. */
const OVERHEAD_BYTES = 256;

/** What a message has besides its payload. */
export interface Metadata {
  /** Keeps the message in order with others that have the same key. Up to 1,024 bytes. The default is no key. */
  key?: string | undefined;
  /** Up to 64 headers and 16 KiB. The default is none. */
  headers?: Readonly<Record<string, string>> | undefined;
  /** The version of the payload's schema, from 1. The default is none. */
  schemaVersion?: number | undefined;
  /** Selects the partition. By default the key does. */
  partition?: string | undefined;
}

/** The options of one message. */
export interface MessageOptions extends Metadata {
  /** A repeated send with the same ID and key is dropped as a duplicate. The default is a random ID. */
  transactionId?: string | undefined;
  /** Delivers the message after this time, up to 90 days, by the database's clock. The default is no delay. */
  delayMs?: number | undefined;
  /** Delivers the message at this time, instead of after `delayMs`. The default is no delay. */
  deliverAt?: Date | undefined;
}

/** The names in Metadata. */
export const METADATA_OPTIONS: OptionNames<Metadata> = {
  key: true,
  headers: true,
  schemaVersion: true,
  partition: true,
};
/** The names in MessageOptions. */
export const MESSAGE_OPTIONS: OptionNames<MessageOptions> = {
  ...METADATA_OPTIONS,
  transactionId: true,
  delayMs: true,
  deliverAt: true,
};

/** A message that the broker has made durable. */
export interface SendResult {
  /**
   * `queued`: stored. `duplicate`: the transaction ID was already stored, perhaps by a retry of this send.
   * `scheduled`: stored as a timer. `buffered`: in a broker's spool, and stored when the database is back.
   */
  status: "queued" | "duplicate" | "scheduled" | "buffered";
  /** The given or generated transaction ID. */
  transactionId: string;
  /** The ID that workers see as `job.id`. */
  messageId: string;
  /** The timer of a delayed message, for `client.timers(queue)`. */
  timerKey?: string;
}

/** A push item. Later changes to the caller's objects do not affect it. */
export interface Message {
  /** The item's JSON without the partition. */
  readonly json: string;
  /** The size that counts toward the limits of batches and waiting sends. */
  readonly bytes: number;
  readonly transactionId: string;
  readonly key: string | undefined;
  readonly isBinary: boolean;
  readonly isDelayed: boolean;
  /** Must not change once the message has been sent, because deduplication is per partition. */
  partition: string | undefined;
}

/** Checks and encodes a push item. */
export function encodeMessage(queue: string, data: unknown, options: MessageOptions): Message {
  const transactionId = transactionIdOf(options);
  const { key, partition, schemaVersion, headers } = encodeMetadata(options);
  const { delayMs, deliverAt } = encodeTime(options);
  const isDelayed = deliverAt !== undefined || (delayMs ?? 0) > 0;

  // JSON.stringify is much faster, and exact for these checked fields.
  const time = isDelayed ? { delayMs, deliverAt } : undefined;
  const { payload, payloadBase64 } = encodePayload(data);
  const fields = JSON.stringify({ queue, transactionId, key, schemaVersion, headers, payloadBase64, ...time });
  const json = payload === undefined ? fields : `${fields.slice(0, -1)},"payload":${payload.text}}`;
  return {
    json,
    bytes: Buffer.byteLength(json) + (partition?.length ?? 0) + OVERHEAD_BYTES,
    transactionId,
    key,
    isBinary: data instanceof Uint8Array,
    isDelayed,
    partition,
  };
}

/** Returns the array of items in a push or transaction. */
export function itemsJson(messages: readonly Message[]): string {
  const items = messages.map(({ json, partition }) =>
    partition === undefined ? json : `{"partition":${JSON.stringify(partition)},${json.slice(1)}`,
  );
  return `[${items.join(",")}]`;
}

/** Returns the given transaction ID or a new one. */
export function transactionIdOf(options: MessageOptions): string {
  return checkName("transactionId", options.transactionId ?? randomUUID());
}

/**
 * Checks and copies the metadata. A message with only a transaction ID gets its partition from that ID, in every way
 * of sending and in every client, so that it is stored once.
 */
export function encodeMetadata(options: MessageOptions): Metadata {
  const key = checkText("key", options.key ?? "") || undefined;
  let partition = checkText("partition", options.partition ?? "") || undefined;
  if (key === undefined && partition === undefined && options.transactionId) {
    partition = String(murmur2(options.transactionId) % SPREAD_PARTITIONS);
  }

  const schemaVersion = options.schemaVersion ?? undefined;
  if (schemaVersion !== undefined && !(Number.isInteger(schemaVersion) && schemaVersion >= 1)) {
    throw new InvalidRequestError("schemaVersion must be an integer from 1; leave it out for none");
  }

  return { key, partition, schemaVersion, headers: copyHeaders(options.headers ?? undefined) };
}

function copyHeaders(headers: Metadata["headers"]): Metadata["headers"] {
  if (headers === undefined) {
    return undefined;
  }
  if (Object.prototype.toString.call(headers) !== "[object Object]") {
    throw new InvalidRequestError("headers must be a plain object of strings");
  }

  const copy = { ...headers };
  const names = Object.keys(copy);
  for (const name of names) {
    checkText("a header name", name);
    checkText("a header value", copy[name] as string);
  }
  return names.length === 0 ? undefined : copy;
}

/** Checks and encodes the time of delivery. It rounds up, so that a message is never early. */
export function encodeTime(options: MessageOptions): { delayMs?: number; deliverAt?: string } {
  const { delayMs, deliverAt } = options;
  if (delayMs !== undefined && deliverAt !== undefined) {
    throw new InvalidRequestError("give either delayMs or deliverAt, not both");
  }

  if (delayMs !== undefined) {
    if (!Number.isFinite(delayMs)) {
      throw new InvalidRequestError("delayMs must be a finite number of milliseconds");
    }
    return { delayMs: Math.ceil(delayMs) };
  }

  if (deliverAt !== undefined) {
    if (!(deliverAt instanceof Date) || Number.isNaN(deliverAt.getTime())) {
      throw new InvalidRequestError("deliverAt must be a valid Date");
    }
    return { deliverAt: deliverAt.toISOString() };
  }
  return {};
}

/** Encodes a Uint8Array as a binary payload, and anything else as JSON. */
export function encodePayload(data: unknown): { payload?: RawJson; payloadBase64?: string } {
  if (data instanceof Uint8Array) {
    return { payloadBase64: data.toBase64() };
  }
  return { payload: new RawJson(stringifyJson(data)) };
}

/** Returns the payload that a JSON value and its wire object stand for. */
export function decodePayload(value: unknown, wire: { encoding?: string } | undefined): unknown {
  if (wire?.encoding !== "base64") {
    return value;
  }
  return new Uint8Array(Buffer.from((value as { base64: string }).base64, "base64"));
}
