// The numbers of a limit and its values, with the ranges that brokers accept.
import { checkName, checkOptions } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import { parseJson, type RawJson, stringifyJson } from "../json.js";

const MAX_COUNT = 1_000_000;
/** A little less than one job a day. */
const MIN_RATE = 0.00001;
const MAX_RATE = 1_000_000;
const SECOND_MS = 1000;
const MAX_PER_MS = 31 * 24 * 60 * 60 * SECOND_MS;
const MAX_BY_BYTES = 120;
const MAX_VALUE_BYTES = 1024;

/**
 * Bounds jobs over all workers and priorities, including those that are already queued. It needs `concurrency`, `rate`
 * or both. Each task that is given this object has its own budget; `app.limit` makes one that tasks share. `By` is the
 * names that `by` may have.
 */
export interface Limit<By extends string = string> {
  /** The most jobs that run at once, up to 1,000,000. The default is no limit. */
  concurrency?: number | undefined;
  /** The most starts in `perMs`, including retries and the wakes of suspended jobs. The default is no limit. */
  rate?: number | undefined;
  /** The period of `rate`, up to 31 days. The default is one second. */
  perMs?: number | undefined;
  /** The most starts that can be saved up. The default is one second's worth of `rate`, and at least one. */
  burst?: number | undefined;
  /** Applies the limit to each value of this argument. A job that omits it has its default, or else null. */
  by?: By | undefined;
}

/** A value of a limit's `by` argument, in up to 1,024 bytes of JSON. 7 and "7" are the same value. */
export type LimitValue = string | number | bigint | boolean | null | object;

/** One of a task's checked limits. */
export interface TaskLimit extends Readonly<Limit> {
  /** Its name in the app. A task's own limits are TASK, TASK#2 and so on. */
  readonly name: string;
  /** Whether it comes from `app.limit`. */
  readonly isShared: boolean;
  /** The value of the task's jobs that omit `by`, or undefined if no default is known. */
  readonly default: LimitValue | undefined;
}

/** Returns a copy of the limit in its shortest form. Throws an InvalidRequestError for an invalid one. */
export function checkLimit(limit: Limit): Limit {
  if (typeof limit !== "object" || limit === null) {
    throw new InvalidRequestError("limit must be an object, such as { concurrency: 20 }");
  }
  checkOptions(limit, { concurrency: true, rate: true, perMs: true, burst: true, by: true });

  const { concurrency, rate, perMs, burst, by } = limit;
  if (concurrency === undefined && rate === undefined) {
    throw new InvalidRequestError("limit needs concurrency, rate or both; leave it out for no limit");
  }
  checkCount("limit.concurrency", concurrency);
  checkRate("limit.rate", rate);
  checkCount("limit.burst", burst);
  if (perMs !== undefined && !isWithin(perMs, 1, MAX_PER_MS)) {
    throw new InvalidRequestError(`limit.perMs must be a number of milliseconds from 1 to ${MAX_PER_MS}`);
  }
  if (rate === undefined && (perMs !== undefined || burst !== undefined)) {
    throw new InvalidRequestError("limit.perMs and limit.burst apply to a rate; give rate too");
  }
  if (ratePerSecond(limit) > MAX_RATE) {
    throw new InvalidRequestError(`limit.rate and limit.perMs must allow at most ${MAX_RATE} jobs per second`);
  }
  if (by !== undefined && (Buffer.byteLength(checkName("limit.by", by)) > MAX_BY_BYTES || /\p{Cc}/u.test(by))) {
    throw new InvalidRequestError(
      `limit.by must name an argument in at most ${MAX_BY_BYTES} bytes, without control characters`,
    );
  }
  return { concurrency, rate, perMs: perMs === SECOND_MS ? undefined : perMs, burst, by };
}

/** Refuses a concurrency or burst that is given and out of range. */
export function checkCount(what: string, count: number | undefined): void {
  if (count !== undefined && !(Number.isInteger(count) && isWithin(count, 1, MAX_COUNT))) {
    throw new InvalidRequestError(`${what} must be an integer from 1 to ${MAX_COUNT}`);
  }
}

/** Refuses a rate that is given and out of range. */
export function checkRate(what: string, rate: number | undefined): void {
  if (rate !== undefined && !isWithin(rate, MIN_RATE, MAX_RATE)) {
    throw new InvalidRequestError(`${what} must be a number from ${MIN_RATE} to ${MAX_RATE} jobs`);
  }
}

/** Returns a copy of the value as JSON decodes it. The error for an invalid one does not quote it. */
export function checkValue(what: string, value: unknown): LimitValue {
  if (value === undefined) {
    throw new InvalidRequestError(`${what} is undefined; for jobs that omit the argument, pass its default or null`);
  }

  const json = stringifyJson(value);
  if (Buffer.byteLength(json) > MAX_VALUE_BYTES) {
    throw new InvalidRequestError(`${what} must have at most ${MAX_VALUE_BYTES} bytes of JSON`);
  }
  return parseJson(json) as LimitValue;
}

/** Returns the starts that a limit allows in a second, or 0 if it has no rate. */
export function ratePerSecond({ rate = 0, perMs = SECOND_MS }: Limit): number {
  return rate / (perMs / SECOND_MS);
}

/** Returns a job's value for each limit, and undefined for a limit without `by`. */
export function valuesOf(limits: readonly TaskLimit[], payload: RawJson): (LimitValue | undefined)[] {
  const args = parseJson(payload.text) as Record<string, LimitValue>;
  return limits.map(({ by, default: otherwise = null }) => {
    if (by === undefined) {
      return undefined;
    }
    return Object.hasOwn(args, by) ? args[by] : otherwise;
  });
}

/** Returns a string as it is, and any other value as JSON. */
export function textOf(value: unknown): string {
  return typeof value === "string" ? value : stringifyJson(value);
}

function isWithin(value: number, min: number, max: number): boolean {
  return typeof value === "number" && value >= min && value <= max;
}
