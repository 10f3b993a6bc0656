// The checks and the encoding of an outbox's rows.
import { randomUUID } from "node:crypto";
import { InvalidRequestError, TooLargeError } from "./errors.js";
import { stringifyJson } from "./json.js";

const MAX_KEY_BYTES = 1024;
const MAX_HEADERS = 64;
const MAX_HEADER_BYTES = 16 << 10;
const MAX_SCHEMA_VERSION = 2 ** 32 - 1;
const MAX_PAYLOAD_BYTES = 16 << 20;

/** The options of one message. */
export interface OutboxSendOptions {
  /** Messages with the same key stay in order. Up to 1,024 bytes; none by default. */
  key?: string | undefined;
  /** Up to 64 headers with 16 KiB of names and values; none by default. */
  headers?: Readonly<Record<string, string>> | undefined;
  /** The version of the payload's format, from 1 to 4,294,967,295; none by default. */
  schemaVersion?: number | undefined;
  /** A UUID by which the queue drops duplicates. The default is a random one. */
  transactionId?: string | undefined;
}

/** A message for {@link Outbox.sendMany}. */
export interface OutboxMessage<T> extends OutboxSendOptions {
  /** The payload: up to 16 MiB of JSON. */
  data: T;
}

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const SCHEMA = /^(?!pg_|public$|information_schema$)[a-z][a-z0-9_]{0,29}$/;

/** The values of a message's columns. */
export interface Row {
  id: string;
  key: string | null;
  payload: string;
  headers: string | null;
  schemaVersion: number | null;
}

/** Returns the quoted name of the outbox in the brokers' schema. */
export function builtInTable(schema: string | undefined): string {
  const name = schema ?? "waggle";
  if (!SCHEMA.test(name)) {
    throw new InvalidRequestError(
      "schema must be the brokers' --schema: up to 30 lowercase letters, digits and underscores, and not reserved",
    );
  }
  return `"${name}".outbox`;
}

/** Encodes a message, and refuses one that the brokers could not deliver. */
export function rowOf(message: OutboxMessage<unknown>): Row {
  const { data, key, headers, schemaVersion, transactionId = randomUUID() } = message;

  if (typeof transactionId !== "string" || !UUID.test(transactionId)) {
    throw new InvalidRequestError("the transactionId of an outbox message must be a UUID");
  }
  if (key !== undefined && textBytes("key", key) > MAX_KEY_BYTES) {
    throw new InvalidRequestError(`key must have at most ${MAX_KEY_BYTES} bytes`);
  }
  if (schemaVersion !== undefined && !isSchemaVersion(schemaVersion)) {
    throw new InvalidRequestError(`schemaVersion must be an integer from 1 to ${MAX_SCHEMA_VERSION}`);
  }

  return {
    id: transactionId.toLowerCase(),
    key: key || null,
    payload: encodePayload(data),
    headers: headers === undefined ? null : encodeHeaders(headers),
    schemaVersion: schemaVersion ?? null,
  };
}

function isSchemaVersion(version: number): boolean {
  return Number.isInteger(version) && version >= 1 && version <= MAX_SCHEMA_VERSION;
}

function encodePayload(data: unknown): string {
  if (ArrayBuffer.isView(data) || data instanceof ArrayBuffer) {
    throw new InvalidRequestError("an outbox message is JSON; send binary payloads with client.queue()");
  }

  const payload = stringifyJson(data);
  if (Buffer.byteLength(payload) > MAX_PAYLOAD_BYTES) {
    throw new TooLargeError("the payload of an outbox message exceeds 16 MiB; send a reference to the data instead");
  }
  return payload;
}

function encodeHeaders(headers: Readonly<Record<string, string>>): string {
  if (Object.prototype.toString.call(headers) !== "[object Object]") {
    throw new InvalidRequestError("headers must be a plain object of strings");
  }

  const entries = Object.entries(headers);
  let size = 0;
  for (const [name, value] of entries) {
    size += textBytes("a header name", name) + textBytes("a header value", value);
  }
  if (entries.length > MAX_HEADERS || size > MAX_HEADER_BYTES) {
    throw new InvalidRequestError(`headers must have at most ${MAX_HEADERS} entries and 16 KiB of names and values`);
  }
  return JSON.stringify(Object.fromEntries(entries));
}

/** Returns the size of a text in UTF-8. Throws unless PostgreSQL can store it unchanged. */
export function textBytes(field: string, text: unknown): number {
  if (typeof text !== "string" || text.includes("\0") || !text.isWellFormed()) {
    throw new InvalidRequestError(`${field} must be a string without U+0000 or unpaired surrogates`);
  }
  return Buffer.byteLength(text);
}
