// Classifies failed attempts: whether they may have been applied, and whether another broker can help.
import { endsPrerendering } from "./cache.js";
import { TooLargeError, UnavailableError, WaggleError, withUnknownOutcome } from "./errors.js";
import { isUnreadableReason, printable } from "./refusal.js";
import type { TransportRequest } from "./request.js";
import { type Endpoint, ESCAPING } from "./routes/endpoint.js";

/** The codes of failures in the TLS handshake or in connecting, before any of the request is written. */
const NOT_CONNECTED_CODE =
  /^(ECONNREFUSED|ENOTFOUND|UND_ERR_CONNECT_TIMEOUT|ERR_SSL_WRONG_VERSION_NUMBER)$|CERT|_LEAF_/;

/** Returns what to throw for an attempt that ended without a complete response. */
export function errorOfAttempt(endpoint: Endpoint, request: TransportRequest, error: unknown): unknown {
  const isWrite = request.method !== "GET";
  if (request.signal?.aborted) {
    return isWrite && !request.repeatable ? abortedInFlight(request.signal) : request.signal.reason;
  }
  if (error instanceof TooLargeError) {
    return withUnknownOutcome(error);
  }
  if (endsPrerendering(error)) {
    return error;
  }

  const cause = causeOf(error);
  const { message, code } = Object(cause);
  const text = endpoint.isSecret
    ? `${code ?? "failed"} (the address may be part of a password; ${ESCAPING})`
    : printable(String(message || code || cause));

  if (neverConnected(cause)) {
    return new UnavailableError(`cannot connect to ${endpoint.url}: ${text}`);
  }
  return withUnknownOutcome(new UnavailableError(`lost the response from ${endpoint.url}: ${text}`));
}

/** Reports whether an exchange has failed because it got no connection. */
export function isUnreachable(error: unknown): boolean {
  return neverConnected(causeOf(error));
}

/** fetch wraps the network's error in a TypeError that says only "fetch failed". */
function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause instanceof Error ? error.cause : error;
}

/** Reports whether the error proves that none of the request was sent. */
function neverConnected(error: unknown): boolean {
  // A host name with several addresses has one error for each.
  if (error instanceof AggregateError) {
    return error.errors.length > 0 && error.errors.every(neverConnected);
  }

  const { syscall, code, message } = Object(error);
  return syscall === "connect" || syscall === "getaddrinfo" || NOT_CONNECTED_CODE.test(code) || message === "bad port";
}

/** Reports whether the failure is this client's own, or a refusal of this request by a healthy broker. */
function isClientSide(error: WaggleError): boolean {
  return error.code === "token_refresh" || error.status === 421 || error.status === 429;
}

/** Reports whether a failed attempt takes its route down. */
export function isRouteFailure(error: unknown): error is UnavailableError {
  if (!(error instanceof UnavailableError)) {
    return false;
  }

  const isSwitchedOff = error.status === 503 && error.code?.endsWith("_disabled") === true;
  return !isClientSide(error) && !isUnreadableReason(error.reason) && !isSwitchedOff;
}

/** Reports whether a request has named another broker than the one at its address, which has applied nothing. */
export function isMisdirected(error: WaggleError): boolean {
  return error.status === 421 && error.code === "owner_moved";
}

/** Says in a few words why a route is down. */
export function reasonOfFailure({ status, reason, outcomeUnknown }: WaggleError): string {
  if (status === undefined) {
    return outcomeUnknown ? "a response was lost" : "it cannot be reached";
  }
  return reason === undefined ? `HTTP ${status}` : `HTTP ${status}: ${reason}`;
}

/** Reports whether another broker should get the request. */
export function isBrokerFailure(error: WaggleError): boolean {
  if (error.status === undefined) {
    return error.retryable && !isClientSide(error);
  }
  return error.status < 400 || error.status >= 500;
}

/** Returns one error for the last failure of each broker. */
export function combineFailures(failures: Map<string, WaggleError>, outcomeUnknown: boolean): WaggleError {
  const errors = [...failures.values()];
  if (errors.length === 0) {
    return new UnavailableError("no broker could serve the request: its route is gone or has yet to prove itself");
  }

  const permanent = errors.find((error) => !error.retryable);
  if (permanent !== undefined && errors.every((error) => !error.retryable)) {
    return outcomeUnknown ? withUnknownOutcome(permanent) : permanent;
  }

  const texts = [...failures].map(([url, error]) => (error.status ? `${url}: ${error.message}` : error.message));
  const hasResponded = (error: WaggleError): boolean => error.status !== undefined && !isMisdirected(error);
  const { status, code, reason } = errors.find((error) => error.retryable && hasResponded(error)) ?? {};
  const retryAfterMs = Math.min(...errors.map((error) => error.retryAfterMs ?? 0)) || undefined;
  const details = { status, code, reason, retryAfterMs, outcomeUnknown };
  return new UnavailableError(`no broker could serve the request: ${texts.join("; ")}`, details);
}

/** Returns the error for a write that was aborted after it had been sent. */
export function abortedInFlight(signal: AbortSignal): WaggleError {
  return withUnknownOutcome(new WaggleError("the call was aborted", { code: "aborted", cause: signal.reason }));
}
