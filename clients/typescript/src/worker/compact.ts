// Decodes pop responses in the compact encoding, which docs/reference/compact.md specifies.

/** How a payload's bytes are to be read. */
export type Encoding = "json" | "text" | "binary" | "null";

/** A version of the encoding. */
export type Version = 1 | 2 | 3;

/** What an ack needs to name a message. */
export interface MessageName {
  readonly transactionId: string;
  readonly partitionId: string;
  /** Undefined with partition delivery. */
  readonly offset: number | undefined;
}

/** One message of a pop. It shares no memory with the response. */
export interface Message extends MessageName {
  readonly id: string;
  readonly partition: string;
  readonly createdAtMs: number;
  readonly attempt: number;
  /** The earlier deliveries that were not failures, such as snoozes. Only version 3 has them. */
  readonly uncountedAttempts?: number | undefined;
  readonly schemaVersion: number | undefined;
  readonly key: string | undefined;
  /** The key that orders the message, which may be binary or empty, with one character for each byte. */
  readonly orderingKey: string | undefined;
  readonly headers: Record<string, string>;
  readonly encoding: Encoding;
  readonly payload: Uint8Array;
  /** The approximate memory of the message, in bytes. */
  readonly size: number;
}

/** A decoded pop response. */
export interface CompactPop {
  /** The JSON array of ack results, or empty if the request had no acks. */
  readonly ackResults: string;
  /** The delivery mode that the broker echoes, or empty for partition delivery. */
  readonly delivery: string;
  readonly leaseId: string;
  /** Messages of one partition are adjacent and in order. */
  readonly messages: Message[];
}

/** The memory of a message's objects and IDs. */
export const MESSAGE_OVERHEAD = 512;

const HEADER_OVERHEAD = 64;
const MAX_MESSAGES = 10_000;
const MAX_VARINT_BYTES = 10;
const ENCODINGS: readonly Encoding[] = ["json", "text", "binary", "null"];
const WIRE = { encoding: 1, key: 2, headers: 4, timestamp: 8, attributes: 16, all: 31 };

const HEX_DIGITS = "0123456789abcdef";
/** Where the digits of each byte begin in the text of a UUID. */
const UUID_PLACES = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];
const uuidText = Buffer.alloc(36, "-");

/** Decodes a pop response. Throws a RangeError if it is malformed. */
export function decodePop(body: Uint8Array, version: Version): CompactPop {
  const reader = new Reader(body);
  const ackResults = version >= 2 ? reader.text() : "";
  const delivery = version >= 2 ? reader.text() : "";
  const leaseId = reader.uuid();
  reader.skipField(); // the group

  const total = reader.number();
  if (total > MAX_MESSAGES) {
    throw new RangeError("too many messages");
  }

  const messages: Message[] = [];
  while (!reader.isAtEnd()) {
    reader.skipField(); // the queue
    const source = { partition: reader.text(), partitionId: reader.uuid(), hasOffset: delivery !== "", version };

    const count = reader.number();
    if (messages.length + count > total) {
      throw new RangeError("more messages than announced");
    }
    for (let i = 0; i < count; i++) {
      messages.push(readMessage(reader, source));
    }
  }

  if (messages.length < total) {
    throw new RangeError("fewer messages than announced");
  }
  return { ackResults, delivery, leaseId, messages };
}

interface Source {
  partition: string;
  partitionId: string;
  hasOffset: boolean;
  version: Version;
}

function readMessage(reader: Reader, source: Source): Message {
  const start = reader.position;
  const offset = source.hasOffset ? reader.number() : undefined;
  const id = reader.uuid();
  const transactionId = reader.text();
  reader.skipField(); // the trace ID
  reader.skipField(); // the producer

  const createdAtMs = Math.floor(reader.number() / 1000);
  const attempt = reader.number();
  const schemaVersion = reader.number();
  const key = reader.field();

  const headers: [string, string][] = [];
  while (reader.number() === 1) {
    headers.push([reader.text(), reader.text()]);
  }

  const wire = source.version >= 2 ? readWire(reader) : PLAIN;
  const orderingKey = wire.key ?? (key.length > 0 ? key : undefined);
  const payload = new Uint8Array(reader.field());
  const uncountedAttempts = source.version >= 3 ? reader.number() : undefined;

  return {
    id,
    transactionId,
    partition: source.partition,
    partitionId: source.partitionId,
    offset,
    createdAtMs,
    attempt,
    uncountedAttempts,
    schemaVersion: schemaVersion > 0 ? schemaVersion : undefined,
    key: key.length > 0 ? key.toString() : undefined,
    orderingKey: orderingKey?.toString("latin1"),
    headers: Object.fromEntries(headers),
    encoding: wire.encoding,
    payload,
    size: MESSAGE_OVERHEAD + HEADER_OVERHEAD * headers.length + reader.position - start,
  };
}

interface Wire {
  encoding: Encoding;
  key: Buffer | undefined;
}

const PLAIN: Wire = { encoding: "json", key: undefined };

/** Reads a wire block, and keeps the members that a worker needs. */
function readWire(reader: Reader): Wire {
  const flags = reader.number();
  if (flags > WIRE.all) {
    throw new RangeError("unknown wire flag");
  }

  const encoding = ENCODINGS[flags & WIRE.encoding ? reader.number() : 0];
  if (encoding === undefined) {
    throw new RangeError("unknown payload encoding");
  }

  const key = flags & WIRE.key ? reader.field() : undefined;
  if (flags & WIRE.headers) {
    for (let count = reader.number(); count > 0; count--) {
      reader.skipField();
      reader.skip(Math.max(reader.number() - 1, 0));
    }
  }
  if (flags & WIRE.timestamp) {
    reader.roundedNumber();
  }
  if (flags & WIRE.attributes) {
    for (let fields = 3 * reader.number() + 2; fields > 0; fields--) {
      reader.skipField();
    }
  }
  return { encoding, key };
}

/** Reads the encoding's primitives. */
class Reader {
  position = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  isAtEnd(): boolean {
    return this.position === this.#bytes.length;
  }

  /** Moves past some bytes, and returns where they start. */
  skip(length: number): number {
    const start = this.position;
    if (length > this.#bytes.length - start) {
      throw new RangeError("truncated");
    }

    this.position += length;
    return start;
  }

  /** Reads a varint of up to 64 bits. Above 2^53, the result is not exact. */
  roundedNumber(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < MAX_VARINT_BYTES; i++) {
      const byte = this.#bytes[this.skip(1)] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        return value;
      }
      scale *= 0x80;
    }
    throw new RangeError("number too long");
  }

  number(): number {
    const value = this.roundedNumber();
    if (value > Number.MAX_SAFE_INTEGER) {
      throw new RangeError("number too large");
    }
    return value;
  }

  /** Moves past a field, and returns where its content starts. */
  skipField(): number {
    return this.skip(this.number());
  }

  field(): Buffer {
    const start = this.skipField();
    return this.#bytes.subarray(start, this.position);
  }

  text(): string {
    const start = this.skipField();
    return this.#bytes.toString("utf8", start, this.position);
  }

  /** Writes the text in one piece. V8 would keep the nine parts of a concatenation, and join them at each use. */
  uuid(): string {
    let position = this.skip(UUID_PLACES.length);
    for (const place of UUID_PLACES) {
      const byte = this.#bytes[position++] as number;
      uuidText[place] = HEX_DIGITS.charCodeAt(byte >> 4);
      uuidText[place + 1] = HEX_DIGITS.charCodeAt(byte & 15);
    }
    return uuidText.toString("latin1");
  }
}
