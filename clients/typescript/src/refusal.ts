// Turns responses into typed errors.
import {
  ConflictError,
  DeliveryMismatchError,
  type ErrorDetails,
  FilterConflictError,
  ForbiddenError,
  InvalidRequestError,
  NotFoundError,
  QueueFullError,
  TooLargeError,
  UnauthorizedError,
  UnavailableError,
  UnsupportedError,
  WaggleError,
} from "./errors.js";

const MAX_TEXT_LENGTH = 500;
const MAX_RETRY_AFTER_MS = 60_000;

/** Reasons that a later release adds are taken as temporary. */
const PERMANENT_REASONS = new Map<string | undefined, typeof WaggleError>([
  ["tenant_limit", ForbiddenError],
  ["queue_full", QueueFullError],
  ["invalid_name", InvalidRequestError],
  ["migration_required", UnsupportedError],
  ["encryption", WaggleError],
  ["object_damaged", WaggleError],
]);

const STATUS_ERRORS = new Map<number, typeof WaggleError>([
  [400, InvalidRequestError],
  [401, UnauthorizedError],
  [403, ForbiddenError],
  [404, NotFoundError],
  [408, UnavailableError],
  [409, ConflictError],
  [413, TooLargeError],
  [421, UnavailableError],
  [429, UnavailableError],
  [501, UnsupportedError],
]);

/** The 401s that the same token always gets. */
const INVALID_TOKEN_TEXTS = [
  "Token has expired",
  "Authentication required",
  "Bad token header",
  "Unsupported token algorithm",
  "Invalid token signature",
  "Invalid token issuer",
  "Invalid token audience",
];
/** The 401s that end when the broker's clock or key set catches up. */
const EARLY_TOKEN = /^(Token not yet valid|Token issued in the future|Unknown key ID)$/;
const INVALID_POP = /^(Failed to deserialize query string|invalid x-queen-tenant header)/;
const FORBIDDEN_CODES = [
  "host_not_allowed",
  "origin_not_allowed",
  "invalid_tenant_claim",
  "tenant_mismatch",
  "operator_required",
  "timer_horizon_exceeded",
];
/** The server errors that a broker returns before it has done anything. */
const NOT_STARTED_CODE = /^((kv|timers|schedules)_(unavailable|disabled)|owner_moved)$/;

/** The parts of an error response. */
interface Refusal {
  text: string;
  code?: string | undefined;
  reason?: string | undefined;
  detail?: string | undefined;
  /** Whether the body has the shape of a pop response. */
  isPop?: boolean;
}

/** What the transport knows about the request that was refused. */
export interface RefusalContext {
  /** The request's method. */
  method?: string;
  /** Whether the request is a push, pop, ack or lease extension. */
  messageRoute?: boolean | undefined;
  /** Whether the client can get another token. */
  refreshable?: boolean;
  /** The credentials that were sent. They are removed from the error, in case a proxy echoes them. */
  secret?: string;
  /** The response's Retry-After header. */
  retryAfter?: string | null;
}

/** Reports whether a retry can help with a broker's failure reason. */
export function isRetryableReason(reason: string | undefined): boolean {
  return !PERMANENT_REASONS.has(reason);
}

/** Reports whether a broker could not read tiered messages. It has applied nothing, and is healthy. */
export function isUnreadableReason(reason: string | undefined): boolean {
  return reason === "object_store_unavailable" || reason === "object_damaged";
}

/** Returns the error for a failure reason inside a successful response. */
export function errorOfReason(message: string, reason: string | undefined, details: ErrorDetails = {}): WaggleError {
  const ErrorClass = PERMANENT_REASONS.get(reason) ?? UnavailableError;
  return new ErrorClass(printable(message), { outcomeUnknown: reason === "outcome_unknown", ...details, reason });
}

/** Returns the error for a response outside 2xx. The body may be bytes, text or parsed JSON. */
export function errorOfResponse(status: number, body: unknown, context: RefusalContext = {}): WaggleError {
  const refusal = readRefusal(body, context.secret);
  const message = describe(status, refusal);
  const details: ErrorDetails = {
    status,
    code: refusal.code,
    reason: refusal.reason,
    retryAfterMs: parseRetryAfter(context.retryAfter),
  };

  if (status < 400) {
    const remedy = "redirects are not followed, so use the broker's final URL";
    return new UnavailableError(`${message}; ${remedy}`, { ...details, outcomeUnknown: true });
  }
  if (status < 500 && context.messageRoute && !isFromBroker(status, refusal, context.method)) {
    return new UnavailableError(`${message}; this is not a broker's response, so check the URL and any proxy`, details);
  }
  if (status === 401 && context.messageRoute) {
    const retryable = context.refreshable || EARLY_TOKEN.test(refusal.text);
    return new UnauthorizedError(message, { ...details, retryable });
  }
  if (refusal.code === "delivery_mismatch") {
    return new DeliveryMismatchError(message, details);
  }
  if (refusal.code === "filter_conflict") {
    return new FilterConflictError(message, details);
  }
  if (isUnsupported(refusal)) {
    return new UnsupportedError(`${message}; upgrade all brokers, then run \`waggle migrate finalize\``, details);
  }
  if (status === 413) {
    return new TooLargeError(`${message}; send less, or raise the limit of the broker or proxy`, details);
  }
  if (status < 500 || status === 501) {
    const ErrorClass = STATUS_ERRORS.get(status) ?? WaggleError;
    return new ErrorClass(message, details);
  }
  return errorOfReason(message, refusal.reason, { ...details, outcomeUnknown: !wasNotStarted(status, refusal) });
}

/** Shortens text from a response and removes control characters, so that it is safe in a log or terminal. */
export function printable(text: string): string {
  return text.slice(0, MAX_TEXT_LENGTH).replace(/[\p{Cc}\p{Cf}]/gu, " ");
}

function readRefusal(body: unknown, secret: string | undefined): Refusal {
  const clean = (value: unknown): string | undefined => {
    if (typeof value !== "string") {
      return undefined;
    }
    return printable(secret ? value.replaceAll(secret, "[redacted]") : value);
  };

  let parsed = body instanceof Uint8Array ? new TextDecoder().decode(body) : body;
  if (typeof parsed === "string") {
    const text = parsed.trim();
    try {
      parsed = JSON.parse(text);
    } catch {
      // Markup is noise, and a page that echoes the request would put a payload into the error.
      return { text: clean(text.split(/[<{]/, 1)[0]) ?? "" };
    }
  }

  // A push whose spool write failed has item results and status 500.
  if (Array.isArray(parsed)) {
    const isUniform = parsed.every((item) => item?.cause === parsed[0]?.cause);
    return { text: "push failed", reason: isUniform ? clean(parsed[0]?.cause) : undefined };
  }

  const fields: Record<string, unknown> = Object(parsed);
  return {
    text: clean(fields.error) ?? "",
    // The key-value, timer and schedule routes have their code in `error`.
    code: clean(fields.code) ?? clean(fields.error)?.match(/^[a-z]+(_[a-z]+)+$/)?.[0],
    reason: clean(fields.reason),
    detail: clean(fields.detail),
    isPop: typeof fields.success === "boolean" && Array.isArray(fields.messages),
  };
}

function describe(status: number, refusal: Refusal): string {
  const parts = [`HTTP ${status}`, refusal.text, refusal.detail ?? refusal.reason];
  const message = parts.filter(Boolean).join(": ");
  return refusal.code && refusal.code !== refusal.text ? `${message} (${refusal.code})` : message;
}

/**
 * A proxy can respond with any status, and no header identifies a broker's response. The message routes have few
 * refusals, which are the same in every release. Any other is taken for a proxy's, and may end at any time.
 */
function isFromBroker(status: number, refusal: Refusal, method: string | undefined): boolean {
  // Only a pop is a GET. A server that rejects the body of another request will reject it again.
  const hasBody = method !== "GET";

  switch (status) {
    case 400:
      return hasBody || refusal.isPop === true || INVALID_POP.test(refusal.text);
    case 401:
      return INVALID_TOKEN_TEXTS.includes(refusal.text) || EARLY_TOKEN.test(refusal.text);
    case 403:
      return refusal.text === "Insufficient permissions" || FORBIDDEN_CODES.includes(refusal.code ?? "");
    case 404:
      return refusal.code === "no_such_route";
    case 409:
      return refusal.code === "delivery_mismatch" || refusal.code === "migration_required";
    case 413:
      return hasBody;
    default:
      return status === 421 || status === 429;
  }
}

function isUnsupported(refusal: Refusal): boolean {
  return refusal.code === "no_such_route" || refusal.code === "migration_required";
}

/** After any other server error, the broker may have lost the result of its commit, or a proxy the response. */
function wasNotStarted(status: number, refusal: Refusal): boolean {
  if (NOT_STARTED_CODE.test(refusal.code ?? "")) {
    return true;
  }
  if (refusal.reason === "spool_full" || refusal.reason === "spool_error" || isUnreadableReason(refusal.reason)) {
    return true;
  }
  return status === 500 && refusal.text === "pool" && refusal.reason !== "outcome_unknown";
}

function parseRetryAfter(header: string | null | undefined): number | undefined {
  if (!header) {
    return undefined;
  }

  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(ms) ? undefined : Math.min(Math.max(ms, 0), MAX_RETRY_AFTER_MS);
}
