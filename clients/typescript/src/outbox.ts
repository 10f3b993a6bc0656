/** Sends messages in the application's own PostgreSQL transaction, through the table `waggle.outbox`. */
import { randomUUID } from "node:crypto";
import { InvalidRequestError, TooLargeError } from "./errors.js";
import { stringifyJson } from "./json.js";
import { execute, type OutboxTarget } from "./outbox-drivers.js";

export type { OrmTransaction, OutboxQuery, OutboxTarget, OutboxTransaction } from "./outbox-drivers.js";

const MAX_NAME_BYTES = 1024;
const MAX_KEY_BYTES = 1024;
const MAX_HEADERS = 64;
const MAX_HEADER_BYTES = 16 << 10;
const MAX_SCHEMA_VERSION = 2 ** 32 - 1;
const MAX_PAYLOAD_BYTES = 16 << 20;
const MAX_CALL_BYTES = 64 << 20;

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const SCHEMA = /^(?!pg_|public$|information_schema$)[a-z][a-z0-9_]{0,29}$/;

/** The options of an outbox. */
export interface OutboxOptions {
  /** The brokers' `--schema`. The default is "waggle". */
  schema?: string | undefined;
}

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

interface Row {
  id: string;
  key: string | null;
  payload: string;
  headers: string | null;
  schemaVersion: number | null;
}

/**
 * Sends messages to one queue if, and only if, the application's transaction commits.
 *
 * A message that the brokers could not deliver is refused before any SQL runs, so the transaction stays usable.
 */
export class Outbox<T = unknown> {
  readonly #queue: string;
  readonly #insert: string;

  constructor(queue: string, options: OutboxOptions = {}) {
    const size = textBytes("the queue name", queue);
    if (size === 0 || size > MAX_NAME_BYTES || [...queue].some((character) => character < " ")) {
      throw new InvalidRequestError(`the queue name must have 1 to ${MAX_NAME_BYTES} bytes and no control characters`);
    }

    const schema = options.schema ?? "waggle";
    if (!SCHEMA.test(schema)) {
      throw new InvalidRequestError(
        "schema must be the brokers' --schema: up to 30 lowercase letters, digits and underscores, and not reserved",
      );
    }

    this.#queue = queue;
    this.#insert = `insert into "${schema}".outbox (id, topic, key, payload, headers, schema_version)
      select id::uuid, $1::text, key, payload::json, headers::jsonb, version
      from unnest($2::text[], $3::text[], $4::text[], $5::text[], $6::bigint[])
        with ordinality as message (id, key, payload, headers, version, place)
      order by place`;
  }

  /** Inserts a message in a transaction of `pg` or an ORM. Resolves to the message's transaction ID. */
  async send(tx: OutboxTarget, data: T, options: OutboxSendOptions = {}): Promise<string> {
    const row = rowOf({ ...options, data });
    await this.#write(tx, [row]);
    return row.id;
  }

  /** Inserts up to 64 MiB of messages in order, all or none. Resolves to their transaction IDs. */
  async sendMany(tx: OutboxTarget, messages: Iterable<OutboxMessage<T>>): Promise<string[]> {
    const rows: Row[] = [];
    let size = 0;
    for (const message of messages) {
      const row = rowOf(message);
      size += row.id.length + Buffer.byteLength(row.payload) + Buffer.byteLength(`${row.key}${row.headers}`);
      if (size > MAX_CALL_BYTES) {
        throw new TooLargeError("the messages exceed 64 MiB; send them with several calls in the same transaction");
      }
      rows.push(row);
    }

    await this.#write(tx, rows);
    return rows.map((row) => row.id);
  }

  async #write(tx: OutboxTarget, rows: Row[]): Promise<void> {
    await execute(tx, this.#insert, [
      this.#queue,
      rows.map((row) => row.id),
      rows.map((row) => row.key),
      rows.map((row) => row.payload),
      rows.map((row) => row.headers),
      rows.map((row) => row.schemaVersion),
    ]);
  }
}

function rowOf(message: OutboxMessage<unknown>): Row {
  const { data, key, headers, schemaVersion, transactionId = randomUUID(), ...others } = message;

  const unsupported = Object.entries(others).find(([, value]) => value !== undefined);
  if (unsupported) {
    const name = JSON.stringify(unsupported[0]);
    throw new InvalidRequestError(`an outbox message has no option ${name}; delays and partitions need client.queue()`);
  }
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
function textBytes(field: string, text: unknown): number {
  if (typeof text !== "string" || text.includes("\0") || /\p{Surrogate}/u.test(text)) {
    throw new InvalidRequestError(`${field} must be a string without U+0000 or unpaired surrogates`);
  }
  return Buffer.byteLength(text);
}
