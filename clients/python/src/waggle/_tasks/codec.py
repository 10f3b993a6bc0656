"""Converts arguments and results to JSON values by what they are, and back by their annotations.

An error names the field, and quotes neither a value nor a dictionary's key, because errors reach the logs.
For the same reason, it does not refer to the error of a constructor or validator.
"""

import base64
import dataclasses
import functools
import math
import sys
import types
import typing
from collections import abc
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

from .._duration import parse_time
from .._json import dumps
from .._signals import raise_if_from_handler, suppress_failure
from ..errors import InvalidRequestError, WaggleError
from . import models, shapes
from .hints import field_types, qualifier

_EXACT = (str, int, bool, types.NoneType)
_FROM_TEXT: dict[type, abc.Callable[[str], object]] = {
    UUID: UUID,
    Decimal: Decimal,
    datetime: parse_time,
    date: date.fromisoformat,
    time: time.fromisoformat,
    bytes: functools.partial(base64.b64decode, validate=True),
}
_COLLECTIONS: dict[type, type] = {
    list: list,
    set: set,
    frozenset: frozenset,
    abc.Sequence: list,
    abc.MutableSequence: list,
    abc.Collection: list,
    abc.Iterable: list,
    abc.Set: set,
}
# What a constructor or validator raises for a bad value.
_REFUSALS = (ValueError, TypeError, ArithmeticError, LookupError, AttributeError, AssertionError)


def encode(value: object, path: str) -> Any:
    """Return a copy that consists of JSON values. Raises InvalidRequestError, which begins with `path`."""
    try:
        return _encode(value, path)
    except RecursionError:
        raise InvalidRequestError(f"{path} contains itself or is nested too deeply; flatten it") from None


def decode(hint: Any, value: Any, path: str) -> Any:
    """Return a JSON value as the type `hint`. Raises InvalidRequestError, which begins with `path`."""
    try:
        return _decode(hint, value, path)
    except RecursionError:
        raise InvalidRequestError(f"{path} is nested too deeply; flatten it") from None


def _encode(value: Any, path: str) -> Any:
    if type(value) in _EXACT:
        return value

    match value:
        case Enum():
            return _encode(value.value, path)
        case float() if not math.isfinite(value):
            raise InvalidRequestError(f"{path} is NaN or infinite, which JSON cannot hold; send it as a string")
        case str() | int() | float() | None:
            return value
        case list() | tuple():
            return [_encode(item, f"{path}[{index}]") for index, item in enumerate(value)]
        case set() | frozenset():
            # The order of a set differs between processes, and the ID of a handler's flow must not.
            return sorted(_encode(list(value), path), key=repr)
        case abc.Mapping():
            return {_encode_key(key, path): _encode(item, f"{path}[...]") for key, item in value.items()}
        case UUID() | Decimal():
            return str(value)
        case date() | time():
            return value.isoformat()
        case bytes():
            return base64.b64encode(value).decode()

    if shapes.is_model(type(value)):
        return _encode_model(value, path)
    if dataclasses.is_dataclass(type(value)):
        names = [field.name for field in dataclasses.fields(value)]
        return {name: _encode(getattr(value, name), f"{path}.{name}") for name in names}
    raise InvalidRequestError(f"{path} has the type {type(value).__name__}, which JSON cannot hold; use a dataclass")


def _encode_model(value: Any, path: str) -> Any:
    # Pydantic's warnings quote values.
    dump = functools.partial(value.model_dump, mode="json", by_alias=True, round_trip=True, warnings=False)
    dumped = _convert(dump, type(value), path)

    with suppress_failure():  # Pydantic can dump types whose annotations cannot be resolved here.
        models.sort_sets(value, dumped)
    return dumped


def _encode_key(key: object, path: str) -> str:
    encoded = _encode(key, path)
    if not isinstance(encoded, str):
        raise InvalidRequestError(f"{path} has a key of the type {type(key).__name__}; JSON keys must be strings")
    return encoded


def _decode(hint: Any, value: Any, path: str) -> Any:
    if hint is type(value) or hint is Any or hint is object:
        return value

    origin = typing.get_origin(hint) or hint
    arguments = typing.get_args(hint)
    if origin is typing.Union or origin is types.UnionType:
        return _decode_union(arguments, value, path)
    if origin is typing.Literal:
        return _decode_literal(arguments, value, path)
    if origin is typing.Annotated and _has_constraints(arguments[1:]):
        return _validate(sys.modules["pydantic"].TypeAdapter(hint).validate_json, hint, value, path)
    if origin is typing.Annotated or qualifier(hint):
        return _decode(arguments[0], value, path)
    if isinstance(origin, type):
        return _decode_class(origin, arguments, value, path)

    if hint is None:
        return _decode(types.NoneType, value, path)
    if isinstance(hint, typing.NewType):
        return _decode(hint.__supertype__, value, path)
    # A `type` statement has a value. Anything else, such as a type variable, is not checked.
    return _decode(getattr(origin, "__value__", Any), value, path)


def _decode_class(kind: Any, arguments: tuple[Any, ...], value: Any, path: str) -> Any:
    if kind is float and type(value) is int:
        return _convert(lambda: float(value), kind, path)
    if kind is float or kind in _EXACT:
        return _expect(kind, value, path)
    if kind in _FROM_TEXT:
        text = _expect(str, value, path)
        return _convert(lambda: _FROM_TEXT[kind](text), kind, path)
    if issubclass(kind, Enum):
        return _convert(lambda: kind(value), kind, path)

    if kind in _COLLECTIONS:
        items = _decode_items(arguments[0] if arguments else Any, value, path)
        return _convert(lambda: _COLLECTIONS[kind](items), kind, path)
    if issubclass(kind, tuple):
        return _decode_tuple(kind, arguments, value, path)
    if kind in (dict, abc.Mapping, abc.MutableMapping):
        key_type, item_type = arguments or (Any, Any)
        pairs = _expect(dict, value, path).items()
        return {
            _decode(key_type, key, f"{path}'s key"): _decode(item_type, item, f"{path}[...]") for key, item in pairs
        }

    if shapes.is_model(kind):
        return _validate(kind.model_validate_json, kind, value, path)
    if dataclasses.is_dataclass(kind):
        return _decode_dataclass(kind, value, path)
    if shapes.is_typed_dict(kind):
        return _decode_typed_dict(kind, value, path)
    raise InvalidRequestError(f"{path} is declared as {kind.__name__}, which JSON cannot hold; use a dataclass")


def _decode_union(choices: tuple[Any, ...], value: Any, path: str) -> Any:
    """Prefer the value's own type, then the class whose fields match best, then the first choice that fits."""
    if type(value) in choices:
        return value

    problems = []
    for choice in sorted(choices, key=lambda choice: _misfit(choice, value)):
        try:
            return _decode(choice, value, path)
        except InvalidRequestError as problem:
            if choice is not types.NoneType:
                problems.append(str(problem))
    raise InvalidRequestError(", or ".join(problems)[:1000])


def _misfit(hint: Any, value: Any) -> tuple[int, int]:
    if not isinstance(value, dict):
        return 0, 0

    try:
        return min(shapes.misfit(shapes.class_of(choice), value) for choice in shapes.choices_of(hint))
    except Exception as error:
        raise_if_from_handler(error)
        return len(value), 0  # A choice whose fields cannot be resolved must not hide the others.


def _decode_literal(choices: tuple[Any, ...], value: Any, path: str) -> Any:
    for choice in choices:
        encoded = _encode(choice, path)
        if type(encoded) is type(value) and encoded == value:
            return choice
    raise InvalidRequestError(f"{path} must be one of {list(choices)}")


def _decode_items(hint: Any, value: Any, path: str) -> list[Any]:
    return [_decode(hint, item, f"{path}[{index}]") for index, item in enumerate(_expect(list, value, path))]


def _decode_tuple(kind: Any, hints: tuple[Any, ...], value: Any, path: str) -> Any:
    is_named = hasattr(kind, "_fields")
    if is_named:
        hints = tuple(field_types(kind).get(name, Any) for name in kind._fields)
    elif not hints or hints[-1] is Ellipsis:
        return tuple(_decode_items(hints[0] if hints else Any, value, path))

    if len(_expect(list, value, path)) != len(hints):
        raise InvalidRequestError(f"{path} must have {len(hints)} items, not {len(value)}")
    items = [_decode(hint, value[index], f"{path}[{index}]") for index, hint in enumerate(hints)]
    return kind(*items) if is_named else tuple(items)


def _decode_dataclass(kind: Any, value: Any, path: str) -> Any:
    _expect(dict, value, path)
    hints = field_types(kind)
    given = {}
    for field in dataclasses.fields(kind):
        has_default = field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING
        if field.init and field.name in value:
            given[field.name] = _decode(hints.get(field.name, Any), value[field.name], f"{path}.{field.name}")
        elif field.init and not has_default:
            raise InvalidRequestError(f"{path}.{field.name} is missing")
    return _convert(lambda: kind(**given), kind, path)


def _decode_typed_dict(kind: Any, value: Any, path: str) -> Any:
    decoded = dict(_expect(dict, value, path))
    for name, hint in field_types(kind).items():
        if name in value:
            decoded[name] = _decode(hint, value[name], f"{path}.{name}")
        elif name in kind.__required_keys__ and qualifier(hint) != "NotRequired":
            raise InvalidRequestError(f"{path}.{name} is missing")
    return decoded


def _has_constraints(metadata: tuple[object, ...]) -> bool:
    modules = (type(item).__module__ for item in metadata)
    return "pydantic" in sys.modules and any(name.startswith(("pydantic", "annotated_types")) for name in modules)


def _validate(validate_json: abc.Callable[[str], object], hint: Any, value: Any, path: str) -> Any:
    choices = shapes.choices_of(hint)
    adapted = value
    with suppress_failure():  # Pydantic can read types whose annotations cannot be resolved here.
        adapted = models.with_input_keys(choices, value)

    text = dumps(adapted)
    try:
        return validate_json(text)
    except sys.modules["pydantic"].ValidationError as error:
        first = error.errors()[0]
        field = path
        with suppress_failure():
            field = models.error_path(choices, adapted, first["loc"], path)
        failure: WaggleError = InvalidRequestError(f"{field} fails Pydantic's check {first['type']!r}")
    except Exception as error:
        failure = _without_data(error, f"{path} was not validated")
    raise failure


def _expect(kind: type, value: Any, path: str) -> Any:
    if not isinstance(value, kind) or (kind is int and isinstance(value, bool)):
        raise InvalidRequestError(f"{path} must be {kind.__name__}, not {type(value).__name__}")
    return value


def _convert(conversion: abc.Callable[[], object], kind: type, path: str) -> Any:
    try:
        return conversion()
    except Exception as error:
        failure = _without_data(error, f"{path} is not a valid {kind.__name__}")
    raise failure  # Outside the handler, so that it has no context.


def _without_data(error: Exception, problem: str) -> WaggleError:
    """Keep only the type and stack of an error. One that may pass, such as an OSError, lets the job be retried."""
    raise_if_from_handler(error)
    kind = InvalidRequestError if isinstance(error, (*_REFUSALS, RecursionError)) else WaggleError
    return kind(f"{problem} ({type(error).__name__})").with_traceback(error.__traceback__)
