"""JSON that never changes a value silently."""

import dataclasses
import json
import math
import re
from typing import Any, NoReturn

from ._signals import raise_if_from_handler
from .errors import InvalidRequestError

MAX_DEPTH = 512
"""The broker's limit on the nesting of a payload."""

_SCALARS = frozenset({str, int, float, bool, type(None)})


def dumps(value: Any, max_depth: int = MAX_DEPTH) -> str:
    """Encode a value as compact JSON. A dataclass becomes an object, and a tuple an array.

    Raises InvalidRequestError for anything that JSON cannot hold exactly.
    """
    _check_structure(value, max_depth)
    return dumps_fields(value)


def dumps_fields(value: Any) -> str:
    """Do the same as `dumps` for a value whose keys and nesting are the SDK's own, and so need no check."""
    try:
        text = _ENCODER.encode(value)
    except InvalidRequestError:
        raise
    except RecursionError:
        raise InvalidRequestError("the value is nested too deeply for Python's recursion limit; flatten it") from None
    except ValueError as error:
        raise_if_from_handler(error)
        raise InvalidRequestError(
            "the value contains NaN, Infinity or an integer with too many digits; send it as a string"
        ) from None

    if not text.isascii():
        utf8(text, "a string in the value")
    return text


def loads(text: str | bytes | bytearray | memoryview) -> Any:
    """Decode strict UTF-8 JSON. Integers are exact. Raises InvalidRequestError, which is a ValueError."""
    try:
        return _DECODER.decode(text if isinstance(text, str) else str(text, "utf-8"))
    except json.JSONDecodeError as error:
        problem = f"syntax error at character {error.pos}"
    except UnicodeDecodeError:
        problem = "it is not UTF-8"
    except RecursionError:
        problem = "it is nested too deeply"
    except ValueError:
        problem = "a number is out of range"

    # Outside the handlers, so that the error does not refer to one that holds the text.
    raise InvalidRequestError(f"cannot decode JSON: {problem}")


def with_member(encoded: str, name: str, value: str | None) -> str:
    """Add an encoded value, unless it is None, to an encoded object that is not empty."""
    return encoded if value is None else f'{encoded[:-1]},"{name}":{value}}}'


def camel_case(name: str) -> str:
    """Return the broker's name for an option."""
    return re.sub(r"_(.)", lambda match: match[1].upper(), name)


def utf8(text: str, name: str) -> bytes:
    """Encode text, or raise InvalidRequestError with the given name for it."""
    if not isinstance(text, str):
        raise InvalidRequestError(f"{name} must be a str, not {type(text).__name__}")

    try:
        return text.encode()
    except UnicodeEncodeError:
        raise InvalidRequestError(f"{name} has a lone surrogate, which UTF-8 cannot hold; remove it") from None


def _check_structure(value: Any, max_depth: int) -> None:
    """Refuse deep nesting, and the keys that the json module would turn into strings."""
    pending = [(value, 1)]
    while pending:
        node, depth = pending.pop()
        if isinstance(node, dict):
            _check_keys(node)
            children = node.values()
        elif isinstance(node, list | tuple):
            children = node  # type: ignore[assignment]
        elif isinstance(node, str | int | float | None):
            continue
        else:
            children = _fields(node).values()

        if depth > max_depth:
            raise InvalidRequestError(f"the value contains itself or has more than {max_depth} levels; flatten it")

        for child in children:
            if type(child) not in _SCALARS:
                pending.append((child, depth + 1))


def _check_keys(node: dict[Any, Any]) -> None:
    for key in node:
        if not isinstance(key, str):
            raise InvalidRequestError(f"JSON keys must be strings, not {type(key).__name__}; convert them with str()")


def _fields(value: Any) -> dict[str, Any]:
    if not dataclasses.is_dataclass(value) or isinstance(value, type):
        raise InvalidRequestError(
            f"JSON cannot hold a {type(value).__name__}; convert it to a dict, list, string or number"
        )
    return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}


def _finite_float(text: str) -> float:
    number = float(text)
    if math.isinf(number):
        raise ValueError
    return number


def _refuse_constant(_: str) -> NoReturn:
    raise ValueError


_ENCODER = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, check_circular=False, separators=(",", ":"), default=_fields
)
_DECODER = json.JSONDecoder(parse_float=_finite_float, parse_constant=_refuse_constant)
