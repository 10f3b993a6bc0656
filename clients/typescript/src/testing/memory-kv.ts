import { InvalidRequestError, TooLargeError } from "../errors.js";
import { parseJson, stringifyJson } from "../json.js";
import type { KvWriteResult } from "../kv.js";
import type { TransportRequest, TransportResponse } from "../request.js";
import type { Clock } from "./memory-job.js";
import { responseOf } from "./recording-client.js";

// The limits of a broker.
const NAMESPACE = /^[a-z0-9._-]{1,64}$/;
const MAX_KEY_BYTES = 512;
const MAX_VALUE_BYTES = 64 << 10;
const DEFAULT_PAGE_SIZE = 100;

/** What a write reports of a key that does not exist. */
const ABSENT = { value: null, version: 0 };

type Numeric = number | bigint;

/** An operation as `Kv` sends it. Each kind has only some of the fields. */
interface Operation {
  op: "get" | "getMany" | "put" | "incr" | "delete";
  ns: string;
  key: string;
  keys: string[];
  value: unknown;
  ttlSeconds?: number;
  expect?: number;
  required?: boolean;
  delta: Numeric;
  min?: Numeric;
  max?: Numeric;
}

interface Listing {
  namespace: string;
  prefix: string;
  after?: string;
  limit?: number;
}

interface Entry {
  readonly key: string;
  readonly value: unknown;
  readonly version: number;
  readonly expiresAt: Date | undefined;
  readonly updatedAt: Date;
}

/** The key-value store of a TaskTester. Its keys expire on the simulated clock. */
export class MemoryKv {
  readonly #clock: Clock;
  readonly #namespaces = new Map<string, Map<string, Entry>>();
  #lastVersion = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Responds to a request of `Kv`, and returns undefined for any other. */
  respond({ path, body = "" }: TransportRequest): TransportResponse | undefined {
    switch (path) {
      case "/api/v1/kv": {
        const [operation] = parseJson(body) as [Operation];
        return responseOf(this.#run(operation));
      }
      case "/api/v1/resources/kv/list":
        return responseOf(this.#list(parseJson(body) as Listing));
      default:
        return undefined;
    }
  }

  #run(operation: Operation): unknown {
    const { op, ns, key, keys } = operation;
    if (op === "getMany") {
      const rows = keys.flatMap((key) => this.#get(ns, key) ?? []);
      const missing = keys.filter((key) => this.#get(ns, key) === undefined);
      return { results: [{ rows, missing }] };
    }

    const current = this.#get(ns, key);
    if (op === "get") {
      return { results: [{ key, found: current !== undefined, ...current }] };
    }

    const reason = op === "incr" ? refusalOfIncrement(operation, current) : refusalOfWrite(operation, current);
    const { value, version } = (reason === undefined ? this.#apply(operation, current) : current) ?? ABSENT;
    if (reason !== undefined && operation.required) {
      return { reason: "kv_precondition", failedIndex: 0, kvReason: reason, value, version };
    }
    return { results: [{ key, applied: reason === undefined, reason, value, version }] };
  }

  /** Returns the written or deleted entry. */
  #apply({ op, ns, key, value, delta, ttlSeconds }: Operation, current: Entry | undefined): Entry | undefined {
    const entries = this.#entries(ns);
    if (op === "delete") {
      entries.delete(key);
      return current;
    }

    const { now } = this.#clock;
    const newExpiry = ttlSeconds === undefined ? undefined : new Date(now + ttlSeconds * 1000);
    const entry: Entry = {
      key,
      value: op === "incr" ? add((current?.value ?? 0) as Numeric, delta) : checkSize(value),
      version: ++this.#lastVersion,
      expiresAt: op === "incr" && current !== undefined ? current.expiresAt : newExpiry,
      updatedAt: new Date(now),
    };
    entries.set(key, entry);
    return entry;
  }

  #list({ namespace, prefix, after = "", limit = DEFAULT_PAGE_SIZE }: Listing): unknown {
    const keys = [...this.#entries(namespace).keys()].filter((key) => key.startsWith(prefix));
    const later = keys.filter((key) => compareBytes(key, after) > 0).sort(compareBytes);
    const live = later.flatMap((key) => this.#get(namespace, key) ?? []);

    const rows = live.slice(0, limit);
    return { rows, nextAfter: live.length > limit ? rows.at(-1)?.key : undefined };
  }

  #get(namespace: string, key: string): Entry | undefined {
    if (Buffer.byteLength(key) > MAX_KEY_BYTES) {
      throw new InvalidRequestError(`the key must have at most ${MAX_KEY_BYTES} bytes; use a hash of a longer one`);
    }

    const entry = this.#entries(namespace).get(key);
    const hasExpired = entry?.expiresAt !== undefined && entry.expiresAt.getTime() <= this.#clock.now;
    return hasExpired ? undefined : entry;
  }

  #entries(namespace: string): Map<string, Entry> {
    if (!NAMESPACE.test(namespace)) {
      throw new InvalidRequestError("the namespace must have up to 64 characters from a-z 0-9 . _ -");
    }

    return this.#namespaces.getOrInsertComputed(namespace, () => new Map());
  }
}

/** Returns why a put or delete is not applied, if it is not. */
function refusalOfWrite({ op, expect }: Operation, current: Entry | undefined): KvWriteResult["reason"] {
  if (current === undefined) {
    return op === "delete" || (expect ?? 0) !== 0 ? "absent" : undefined;
  }
  if (expect === undefined || expect === current.version) {
    return undefined;
  }
  return expect === 0 ? "exists" : "version";
}

function refusalOfIncrement({ delta, min, max }: Operation, current: Entry | undefined): KvWriteResult["reason"] {
  const value = current === undefined ? 0 : current.value;
  if (typeof value !== "number" && typeof value !== "bigint") {
    return "type";
  }

  const sum = add(value, delta);
  return sum < (min ?? sum) || sum > (max ?? sum) ? "limit" : undefined;
}

/** Integers are exact. A broker also adds fractions exactly, and this rounds them to 15 digits. */
function add(a: Numeric, b: Numeric): Numeric {
  const isInteger = (value: Numeric): boolean => typeof value === "bigint" || Number.isInteger(value);
  if (isInteger(a) && isInteger(b)) {
    return BigInt(a) + BigInt(b);
  }
  return Number((Number(a) + Number(b)).toPrecision(15));
}

function checkSize(value: unknown): unknown {
  if (Buffer.byteLength(stringifyJson(value)) > MAX_VALUE_BYTES) {
    throw new TooLargeError("the value exceeds 64 KiB; store a reference to the data instead");
  }
  return value;
}

function compareBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
