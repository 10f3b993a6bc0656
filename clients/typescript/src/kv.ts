// The key-value store.
import { checkName, checkOptions, checkPositive, checkText, type OptionNames } from "./check.js";
import { InvalidRequestError, PreconditionError } from "./errors.js";
import { RawJson, stringifyJson } from "./json.js";
import { printable } from "./refusal.js";
import { type CallOptions, readJson, signalOf, type Transport } from "./transport.js";

const CREATE_OPTIONS: OptionNames<KvCreateOptions> = { ttlMs: true, required: true };
const DELETE_OPTIONS: OptionNames<KvDeleteOptions> = { ifVersion: true, required: true };
const PUT_OPTIONS: OptionNames<KvPutOptions> = { ...CREATE_OPTIONS, ...DELETE_OPTIONS };
const INCREMENT_OPTIONS: OptionNames<KvIncrementOptions> = { ...CREATE_OPTIONS, min: true, max: true };

/** A key and its value. */
export interface KvEntry<T = unknown> {
  key: string;
  value: T;
  /** Changes with every write. Compare versions only for equality. */
  version: number;
  /** Undefined if the key does not expire. */
  expiresAt: Date | undefined;
  updatedAt: Date;
}

/** The outcome of a write. */
export interface KvWriteResult<T = unknown> {
  key: string;
  applied: boolean;
  /** Why the write was not applied. */
  reason: "exists" | "absent" | "version" | "limit" | "type" | undefined;
  /** The written or deleted value. If the write was not applied, the current value, or null for an absent key. */
  value: T | null;
  /** The version of that value, or 0 for an absent key. */
  version: number;
}

/** The options of every write. */
export interface KvWriteOptions {
  /**
   * Throws a PreconditionError, and rolls a transaction back, if the write is not applied. The default is true in a
   * transaction, except for a delete without `ifVersion`, and false elsewhere.
   */
  required?: boolean | undefined;
}

/** The options of a delete. */
export interface KvDeleteOptions extends KvWriteOptions {
  /** Applies the write only if the key has this version, where 0 means absent. The default is any version. */
  ifVersion?: number | undefined;
}

/** The options of a putIfAbsent. */
export interface KvCreateOptions extends KvWriteOptions {
  /** The key expires after this time, rounded up to seconds. The default is never. */
  ttlMs?: number | undefined;
}

/** The options of a put. */
export interface KvPutOptions extends KvCreateOptions, KvDeleteOptions {}

/** The options of an increment. `ttlMs` applies only if it creates the key. */
export interface KvIncrementOptions extends KvCreateOptions {
  /** A lower result is not applied. The default is no limit. */
  min?: number | bigint | undefined;
  /** A higher result is not applied. The default is no limit. */
  max?: number | bigint | undefined;
}

/** Selects a page of a listing. */
export interface PageOptions extends CallOptions {
  /** The `nextAfter` of the previous page. The default is the first page. */
  after?: string | undefined;
  /** The most items to return, up to 1,000. The default is 100. */
  limit?: number | undefined;
}

/** Selects a page of keys. */
export interface KvListOptions extends PageOptions {
  /** Lists only keys that begin with this text. The default is all keys. */
  prefix?: string | undefined;
}

/** Part of a listing. */
export interface Page<Item> {
  items: Item[];
  /** The `after` of the next page, or undefined on the last one. */
  nextAfter: string | undefined;
}

/** A result or row as the broker sends it. Each operation fills only some of the fields. */
export interface WireKvResult {
  op: string;
  key: string;
  value: unknown;
  version: number;
  expiresAt: string | null;
  updatedAt: string;
  found: boolean;
  applied: boolean;
  reason?: KvWriteResult["reason"];
  rows: WireKvResult[];
  missing: string[];
  expired?: boolean;
  nextAfter: string | null;
}

/** The fields of a response after a required write was not applied. */
export interface WirePrecondition {
  failedIndex: number;
  kvReason: string;
  version: number;
  value: unknown;
}

/** A namespace of small JSON values. A write that may have been applied is never retried. Get one from `client.kv`. */
export class Kv<T = unknown> {
  /** The namespace's name. */
  readonly namespace: string;
  readonly #transport: Transport;

  constructor(namespace: string, transport: Transport) {
    this.namespace = checkName("the namespace", namespace);
    this.#transport = transport;
  }

  /** Returns the key's entry, or undefined if it is absent. */
  async get(key: string, options: CallOptions = {}): Promise<KvEntry<T> | undefined> {
    const result = await this.#run(getOperation(this.namespace, key), signalOf(options), true);
    return result.found ? entryOf(result) : undefined;
  }

  /** Returns the entries of those keys that exist, for up to 1,024 keys. Over 4 MiB take several snapshots. */
  async getMany(keys: readonly string[], options: CallOptions = {}): Promise<Map<string, KvEntry<T>>> {
    const signal = signalOf(options);
    if (!Array.isArray(keys)) {
      throw new InvalidRequestError("the keys must be an array of strings");
    }

    const entries = new Map<string, KvEntry<T>>();
    const unread = new Set(keys.map((key) => checkName("a key", key)));
    while (unread.size > 0) {
      const operation = stringifyJson({ op: "getMany", ns: this.namespace, keys: [...unread] });
      const answered = (result: WireKvResult) => [...result.rows.map((row) => row.key), ...result.missing];
      const result = await this.#run(operation, signal, true, (r) => answered(r).some((key) => unread.has(key)));

      for (const row of result.rows) {
        entries.set(row.key, entryOf(row));
      }
      for (const key of answered(result)) {
        unread.delete(key);
      }
    }
    return entries;
  }

  /** Returns a page of entries in the byte order of their keys. */
  async list(options: KvListOptions = {}): Promise<Page<KvEntry<T>>> {
    checkOptions(options, { prefix: true, after: true, limit: true, signal: true });
    const { prefix = "", after, limit, signal } = options;

    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/resources/kv/list",
      body: stringifyJson({ namespace: this.namespace, prefix: checkText("prefix", prefix), after, limit }),
      signal,
      repeatable: true,
    });
    const page = readJson<WireKvResult>(response, (body) => Array.isArray(body.rows));

    // This route also shows expired keys that have not been deleted yet.
    const rows = page.rows.filter((row) => !row.expired);
    return { items: rows.map((row) => entryOf(row)), nextAfter: page.nextAfter ?? undefined };
  }

  /** Sets the key. */
  async put(key: string, value: T, options: KvPutOptions & CallOptions = {}): Promise<KvWriteResult<T>> {
    checkOptions(options, { ...PUT_OPTIONS, signal: true });
    const { signal, ...rest } = options;
    return this.#write(putOperation(this.namespace, key, value, rest), signal);
  }

  /** Sets the key unless it exists. */
  async putIfAbsent(key: string, value: T, options: KvCreateOptions & CallOptions = {}): Promise<KvWriteResult<T>> {
    checkOptions(options, { ...CREATE_OPTIONS, signal: true });
    const { signal, ...rest } = options;
    return this.#write(putIfAbsentOperation(this.namespace, key, value, rest), signal);
  }

  /** Adds to a number exactly. An absent key counts as 0. */
  async increment(
    key: string,
    delta: number | bigint = 1,
    options: KvIncrementOptions & CallOptions = {},
  ): Promise<KvWriteResult<number | bigint>> {
    checkOptions(options, { ...INCREMENT_OPTIONS, signal: true });
    const { signal, ...rest } = options;
    return this.#write(incrementOperation(this.namespace, key, delta, rest), signal);
  }

  /** Removes the key. */
  async delete(key: string, options: KvDeleteOptions & CallOptions = {}): Promise<KvWriteResult<T>> {
    checkOptions(options, { ...DELETE_OPTIONS, signal: true });
    const { signal, ...rest } = options;
    return this.#write(deleteOperation(this.namespace, key, rest), signal);
  }

  async #write<Value>(operation: string, signal: AbortSignal | undefined): Promise<KvWriteResult<Value>> {
    return writeResultOf(await this.#run(operation, signal, false));
  }

  /** Keys travel in the body, where logs and traces do not record them. */
  async #run(
    operation: string,
    signal: AbortSignal | undefined,
    repeatable: boolean,
    isValid = (result: WireKvResult) => typeof result.key === "string",
  ): Promise<WireKvResult> {
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/kv",
      body: `[${operation}]`,
      affinity: this.namespace,
      signal,
      repeatable,
      hasOutcome: !repeatable,
    });

    type Body = WirePrecondition & { reason?: string; results: [WireKvResult] };
    const body = readJson<Body>(response, ({ reason, results }) => reason === "kv_precondition" || isValid(results[0]));
    if (body.reason === "kv_precondition") {
      throw preconditionError(body, 0);
    }
    return body.results[0];
  }
}

function encodeOperation(op: string, namespace: string, key: string, fields: object): string {
  return stringifyJson({ op, ns: checkName("the namespace", namespace), key: checkName("the key", key), ...fields });
}

function expiryOf({ ttlMs }: KvCreateOptions): { forever: true } | { ttlSeconds: number } {
  return ttlMs === undefined ? { forever: true } : { ttlSeconds: Math.ceil(checkPositive("ttlMs", ttlMs) / 1000) };
}

/** Returns the JSON of a get. */
export function getOperation(namespace: string, key: string): string {
  return encodeOperation("get", namespace, key, {});
}

/** Returns the JSON of a put. */
export function putOperation(
  namespace: string,
  key: string,
  value: unknown,
  options: KvPutOptions,
  inTransaction = false,
): string {
  checkOptions(options, PUT_OPTIONS);

  const conditions = { expect: options.ifVersion, required: options.required ?? inTransaction };
  const fields = { value: new RawJson(stringifyJson(value)), ...expiryOf(options), ...conditions };
  return encodeOperation("put", namespace, key, fields);
}

/** Returns the JSON of a put that needs the key to be absent. */
export function putIfAbsentOperation(
  namespace: string,
  key: string,
  value: unknown,
  options: KvCreateOptions,
  inTransaction = false,
): string {
  checkOptions(options, CREATE_OPTIONS);
  return putOperation(namespace, key, value, { ...options, ifVersion: 0 }, inTransaction);
}

/** Returns the JSON of an increment. */
export function incrementOperation(
  namespace: string,
  key: string,
  delta: number | bigint,
  options: KvIncrementOptions,
  inTransaction = false,
): string {
  checkOptions(options, INCREMENT_OPTIONS);

  const { min, max } = options;
  const required = options.required ?? inTransaction;
  return encodeOperation("incr", namespace, key, { delta, min, max, required, ...expiryOf(options) });
}

/** Returns the JSON of a delete. */
export function deleteOperation(
  namespace: string,
  key: string,
  options: KvDeleteOptions,
  inTransaction = false,
): string {
  checkOptions(options, DELETE_OPTIONS);

  const required = options.required ?? (inTransaction && options.ifVersion !== undefined);
  return encodeOperation("delete", namespace, key, { expect: options.ifVersion, required });
}

/** Converts a row, or the result of a get that found its key. */
export function entryOf<T>({ key, value, version, expiresAt, updatedAt }: WireKvResult): KvEntry<T> {
  const expiry = expiresAt ? new Date(expiresAt) : undefined;
  return { key, value: value as T, version, expiresAt: expiry, updatedAt: new Date(updatedAt) };
}

/** Converts the result of a write. */
export function writeResultOf<T>({ key, applied, reason, value, version }: WireKvResult): KvWriteResult<T> {
  return { key, applied, reason, value: value as T | null, version };
}

/** Returns the error for a required write. The broker's index also counts the operations before the first KV one. */
export function preconditionError(body: WirePrecondition, firstIndex: number): PreconditionError {
  const failed = { index: body.failedIndex - firstIndex, reason: body.kvReason, version: body.version };
  const message = `required key-value operation ${failed.index} was not applied (${failed.reason}); nothing changed`;
  return new PreconditionError(printable(message), { reason: "kv_precondition" }, { ...failed, value: body.value });
}
