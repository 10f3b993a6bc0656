"""Turns failure responses into typed errors.

A proxy can respond with any status, and no header identifies a broker's response. The message routes (push, pop, ack
and extend) have few refusals, which are the same in every release. Any other refusal on these routes is taken for a
proxy's, and may end at any time.
"""

import re
from typing import Any

from . import errors
from ._json import loads

_MAX_TEXT = 300
_MAX_BODY = 1 << 20

_RETRYABLE_REASONS = frozenset(
    "database_unreachable database_read_only database_connection_limit database_authentication database_permission "
    "database_disk_full database_timeout database_error contention overloaded outcome_unknown starting draining "
    "broker_outdated spool_full spool_error spool_pending object_store_unavailable internal".split()
)
_REASON_ERRORS: dict[str | None, type[errors.WaggleError]] = {
    "migration_required": errors.UnsupportedError,
    "invalid_name": errors.InvalidRequestError,
    "tenant_limit": errors.ForbiddenError,
    "queue_full": errors.QueueFullError,
    "duplicate": errors.DuplicateError,
    "ack_rejected": errors.LeaseLostError,
    "kv_precondition": errors.PreconditionError,
}
_CODE_ERRORS: dict[str | None, type[errors.WaggleError]] = {
    "delivery_mismatch": errors.DeliveryMismatchError,
    "filter_conflict": errors.FilterConflictError,
    "object_damaged": errors.WaggleError,
    "migration_required": errors.UnsupportedError,
    "no_such_route": errors.UnsupportedError,
}
_STATUS_ERRORS: dict[int, type[errors.WaggleError]] = {
    400: errors.InvalidRequestError,
    401: errors.UnauthorizedError,
    403: errors.ForbiddenError,
    404: errors.NotFoundError,
    408: errors.UnavailableError,
    409: errors.ConflictError,
    413: errors.TooLargeError,
    421: errors.UnavailableError,
    429: errors.UnavailableError,
    501: errors.UnsupportedError,
}

# The codes and reasons of server errors that a broker reports before it has done anything.
_NOT_APPLIED = frozenset(
    "kv_unavailable kv_disabled timers_unavailable timers_disabled schedules_unavailable spool_full spool_error".split()
)

# The same token always gets these 401s.
_INVALID_TOKEN_TEXTS = (
    "Token has expired",
    "Authentication required",
    "Bad token header",
    "Unsupported token algorithm",
    "Invalid token signature",
    "Invalid token issuer",
    "Invalid token audience",
)
# These 401s end when the broker's clock or key set catches up.
_EARLY_TOKEN_TEXTS = ("Token not yet valid", "Token issued in the future", "Unknown key ID")
_FORBIDDEN_CODES = (
    "host_not_allowed",
    "origin_not_allowed",
    "invalid_tenant_claim",
    "tenant_mismatch",
    "operator_required",
    "timer_horizon_exceeded",
)


def is_retryable_reason(reason: str | None) -> bool:
    """Report whether a failure reason is temporary. A failure without one counts as temporary."""
    return not reason or reason in _RETRYABLE_REASONS


def is_unreadable_reason(reason: str | None) -> bool:
    """Report whether a broker could not read tiered messages. It has applied nothing, and is healthy."""
    return reason in ("object_store_unavailable", "object_damaged")


def broker_too_old(problem: str, code: str | None = None) -> errors.UnsupportedError:
    """Return the error for a response that only a broker before 0.6.0 gives. `problem` says what that broker did."""
    remedy = "upgrade all brokers to 0.6.0 or later, then run `waggle migrate finalize`"
    return errors.UnsupportedError(f"a broker is too old: {problem}; {remedy}", code=code)


def error_of_reason(reason: str | None, message: str) -> errors.WaggleError:
    """Return the error for a failure inside a successful response."""
    kind = _class_of_reason(reason)
    return kind(printable(message), reason=reason, outcome_unknown=not reason or reason == "outcome_unknown")


def error_of_response(status: int, body: bytes | str) -> errors.WaggleError:
    """Return the error for a response outside 2xx."""
    fields = _fields(body)
    text = _text(fields, "error")
    code = _text(fields, "code")
    reason = _text(fields, "reason")

    if code in _CODE_ERRORS:
        kind = _CODE_ERRORS[code]
    elif status in _STATUS_ERRORS:
        kind = _STATUS_ERRORS[status]
    elif 400 <= status < 500:
        kind = errors.WaggleError
    else:
        kind = errors.UnavailableError if code else _class_of_reason(reason)

    # The key-value, timer and schedule routes have their code in "error".
    if code is None and text and re.fullmatch("[a-z]+(_[a-z]+)+", text):
        code = text

    parts = [f"HTTP {status}", text, _text(fields, "detail") or reason]
    if 300 <= status < 400:
        parts.append("redirects are not followed; use the broker's own URL")
    if kind is errors.UnsupportedError:
        parts.append("upgrade all brokers, then run `waggle migrate finalize`")
    message = ": ".join(printable(part) for part in parts if part)

    refused = 400 <= status < 500 or status == 501
    no_database = status == 500 and text == "pool" and reason != "outcome_unknown"
    not_applied = refused or no_database or is_unreadable_reason(reason) or bool({code, reason} & _NOT_APPLIED)
    return kind(message, status=status, code=code, reason=reason, outcome_unknown=not not_applied)


def is_from_broker(method: str, status: int, body: bytes) -> bool:
    """Report whether a 4xx response on a message route is one that brokers give."""
    fields = _fields(body)
    text = _text(fields, "error") or ""
    code = _text(fields, "code")

    # Only a pop is a GET. Whoever rejects the body of another request will reject it again.
    has_body = method != "GET"
    match status:
        case 400:
            is_pop_response = "success" in fields and "messages" in fields
            is_bad_query = text.startswith(("Failed to deserialize query string", "invalid x-queen-tenant header"))
            return has_body or is_pop_response or is_bad_query
        case 401:
            return text in _INVALID_TOKEN_TEXTS or text in _EARLY_TOKEN_TEXTS
        case 403:
            return text == "Insufficient permissions" or code in _FORBIDDEN_CODES
        case 404:
            return code == "no_such_route"
        case 409:
            return code in ("delivery_mismatch", "migration_required")
        case 413:
            return has_body
    return status in (421, 429)


def is_early_token(body: bytes) -> bool:
    """Report whether a 401 can end without a new token."""
    return _text(_fields(body), "error") in _EARLY_TOKEN_TEXTS


def printable(text: str) -> str:
    """Shorten a server's text and replace what a terminal would interpret."""
    return "".join(character if character.isprintable() else " " for character in text[:_MAX_TEXT]).strip()


def _class_of_reason(reason: str | None) -> type[errors.WaggleError]:
    if is_retryable_reason(reason):
        return errors.UnavailableError
    return _REASON_ERRORS.get(reason, errors.WaggleError)


def _fields(body: bytes | str) -> dict[str, Any]:
    """Return the fields of an error body. Plain text counts as its "error"."""
    try:
        value = loads(body[:_MAX_BODY])
    except ValueError:
        start = body[:_MAX_TEXT]
        text = start if isinstance(start, str) else start.decode(errors="replace")
        # Markup is noise, and a page that echoes the request would put a payload into the error.
        return {"error": re.split("[<{]", text)[0]}

    # A push that could not be spooled has the usual array of results.
    if isinstance(value, list) and value and all(isinstance(item, dict) for item in value):
        causes = {_text(item, "cause") for item in value}
        return {"error": "push failed", "reason": causes.pop() if len(causes) == 1 else None}
    return value if isinstance(value, dict) else {}


def _text(fields: dict[str, Any], name: str) -> str | None:
    value = fields.get(name)
    return value if isinstance(value, str) and value else None
