/** What is known about a failure. */
export interface ErrorDetails {
  /** The HTTP status of the response, if there was one. */
  status?: number | undefined;
  /** The broker's error code, such as `delivery_mismatch`. */
  code?: string | undefined;
  /** The broker's failure reason, such as `database_unreachable`. */
  reason?: string | undefined;
  /** Whether a later attempt may succeed. The default is true for an UnavailableError, and otherwise false. */
  retryable?: boolean | undefined;
  /** Whether the request may have been applied. The default is false. */
  outcomeUnknown?: boolean | undefined;
  /** The wait that the response's Retry-After header asked for. */
  retryAfterMs?: number | undefined;
  /** The underlying error. */
  cause?: unknown;
}

/** The base class of this package's errors. */
export class WaggleError extends Error {
  override name = "WaggleError";
  /** The HTTP status of the response, if there was one. */
  readonly status: number | undefined;
  /** The broker's error code, such as `delivery_mismatch`. */
  readonly code: string | undefined;
  /** The broker's failure reason, such as `database_unreachable`. */
  readonly reason: string | undefined;
  /** Whether a later attempt may succeed. Check `outcomeUnknown` before you repeat a write. */
  readonly retryable: boolean;
  /** Whether the request may have been applied. */
  readonly outcomeUnknown: boolean;
  /** The wait that the response's Retry-After header asked for. */
  readonly retryAfterMs: number | undefined;

  constructor(message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.status = details.status;
    this.code = details.code;
    this.reason = details.reason;
    this.retryable = details.retryable ?? false;
    this.outcomeUnknown = details.outcomeUnknown ?? false;
    this.retryAfterMs = details.retryAfterMs;
  }
}

/** A temporary failure of the brokers, their database, the network or a proxy. */
export class UnavailableError extends WaggleError {
  override name = "UnavailableError";

  constructor(message: string, details: ErrorDetails = {}) {
    super(message, { ...details, retryable: details.retryable ?? true });
  }
}

/** The client or the broker refused an argument. */
export class InvalidRequestError extends WaggleError {
  override name = "InvalidRequestError";
}

/** A request or a response exceeds a size limit. */
export class TooLargeError extends WaggleError {
  override name = "TooLargeError";
}

/** The token is missing, invalid or expired. */
export class UnauthorizedError extends WaggleError {
  override name = "UnauthorizedError";
}

/** The token lacks a role, or the tenant has reached a quota. */
export class ForbiddenError extends WaggleError {
  override name = "ForbiddenError";
}

/** The queue has reached its `maxBytes`. The client does not retry: send again once retention has made room. */
export class QueueFullError extends WaggleError {
  override name = "QueueFullError";
}

/** The named resource does not exist. */
export class NotFoundError extends WaggleError {
  override name = "NotFoundError";
}

/** The request conflicts with the state of a resource. */
export class ConflictError extends WaggleError {
  override name = "ConflictError";
}

/** The consumer group has another delivery mode. */
export class DeliveryMismatchError extends ConflictError {
  override name = "DeliveryMismatchError";
}

/** A live consumer of the group has another filter. */
export class FilterConflictError extends ConflictError {
  override name = "FilterConflictError";
}

/** A broker is too old for a feature, or the database upgrade is not finalized. */
export class UnsupportedError extends WaggleError {
  override name = "UnsupportedError";
}

/** A transaction rolled back because one of its transaction IDs is already stored. */
export class DuplicateError extends WaggleError {
  override name = "DuplicateError";
}

/** A job's lease has ended, so another worker may have the job. A transaction that acks it rolls back. */
export class LeaseLostError extends WaggleError {
  override name = "LeaseLostError";
}

/** The required key-value write that was not applied. */
export interface FailedPrecondition {
  /** The operation's position among the key-value operations of its request. */
  index: number;
  /** Why it was not applied, such as `exists` or `version`. */
  reason: string;
  /** The key's current version, or 0 if it is absent. */
  version: number;
  /** The key's current value. */
  value: unknown;
}

/** A required key-value write was not applied, so nothing was changed. */
export class PreconditionError extends WaggleError {
  override name = "PreconditionError";
  readonly #failed: FailedPrecondition | undefined;

  constructor(message: string, details: ErrorDetails = {}, failed?: FailedPrecondition) {
    super(message, details);
    this.#failed = failed;
  }

  /** The write that was not applied. This is a getter so that logging the error does not print the value. */
  get failed(): FailedPrecondition | undefined {
    return this.#failed;
  }
}

/**
 * The broker that spooled earlier messages is gone, and the client no longer has copies to resend. Those messages are
 * safe, but later sends may overtake them.
 */
export class OrderLostError extends WaggleError {
  override name = "OrderLostError";
}

/** A wait for a job has timed out. If its last request failed, `cause` and `code` say why. */
export class WaitTimeoutError extends WaggleError {
  override name = "WaitTimeoutError";
}

/** The reason of `job.signal` when the job has been cancelled, as by `JobHandle.cancel`. */
export class JobCancelledError extends WaggleError {
  override name = "JobCancelledError";
}

/** The client has been closed. */
export class ClosedError extends WaggleError {
  override name = "ClosedError";
}

const MAY_BE_APPLIED = "; the request may have been applied";

/** Returns the error with `outcomeUnknown` set. It makes a copy, because several calls may share one error. */
export function withUnknownOutcome(error: WaggleError): WaggleError {
  if (error.outcomeUnknown) {
    return error;
  }

  const ErrorClass = error.constructor as typeof WaggleError;
  const message = error.message + MAY_BE_APPLIED;
  return new ErrorClass(message, { ...error, cause: error.cause, outcomeUnknown: true });
}

/** Returns a copy of the error for a request that has turned out not to be applied. */
export function withKnownOutcome(error: WaggleError): WaggleError {
  const ErrorClass = error.constructor as typeof WaggleError;
  const message = `${error.message.replace(MAY_BE_APPLIED, "")}; nothing was applied`;
  const reason = error.reason === "outcome_unknown" ? undefined : error.reason;
  return new ErrorClass(message, { ...error, reason, cause: error.cause, outcomeUnknown: false });
}

/** Returns the error for a response that only a broker before 0.6.0 gives. `problem` says what that broker did. */
export function brokerTooOld(problem: string, details: ErrorDetails = {}): UnsupportedError {
  const remedy = "upgrade all brokers to 0.6.0 or later, then run `waggle migrate finalize`";
  return new UnsupportedError(`a broker is too old: ${problem}; ${remedy}`, details);
}

/** Returns the error for a delayed message that a broker accepted without naming its timer. */
export function delayIgnoredError(): UnsupportedError {
  const problem = "it ignored the delay and stored the message, so do not send it again";
  return brokerTooOld(problem, { code: "delay_ignored" });
}
