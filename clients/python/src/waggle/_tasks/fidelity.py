"""Compares a value with what its receiver decodes, so that nothing changes on the way without an error.

A value of a declared type must arrive equal. Another value may be converted to the declared type, as a tuple is for
`Sequence[int]` or a dictionary for a dataclass, if that loses nothing. Errors name the place, and quote no value.
"""

import dataclasses
import types
from collections import abc
from datetime import datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any

from .._json import dumps
from ..errors import InvalidRequestError
from . import codec, shapes
from .shapes import Choices

_SCALARS = frozenset({str, int, float, bool, types.NoneType})
_SEQUENCES = (list, tuple)
_SETS = (set, frozenset)
# Values of one family compare equal whatever their classes are.
_FAMILIES = (list, tuple, _SETS, abc.Mapping)


def check(choices: Choices, sent: Any, received: Any, path: str, *, only_declared: bool = False) -> None:
    """Raise InvalidRequestError if a value has changed. `only_declared` skips the places that have no declared type."""
    try:
        _Comparison(only_declared).compare(choices, sent, received, path)
    except RecursionError:
        raise InvalidRequestError(f"{path} is nested too deeply; flatten it") from None


class _Comparison:
    def __init__(self, only_declared: bool, is_validated: bool = False) -> None:
        self._only_declared = only_declared
        # Within a model, validators have already run, so running them again must change nothing.
        self._is_validated = is_validated

    def compare(self, choices: Choices, sent: Any, received: Any, path: str) -> None:
        if sent is received:
            return
        if choices == [Any] and (self._only_declared or (type(sent) in (list, dict) and _is_equal(sent, received))):
            return
        if shapes.Converted in choices and not self._is_validated and not _is_record(sent):
            self._compare_models_within(sent, path)
            return

        if _is_record(sent) and _class_of(sent) is _class_of(received):
            self._compare_records(sent, received, path)
        elif any(isinstance(sent, family) and isinstance(received, family) for family in _FAMILIES):
            self._compare_contents(choices, sent, received, path)
        elif _is_equal(sent, received):
            return
        elif type(sent) is type(received):
            raise _changed(sent, path)
        elif _is_declared(choices, sent):
            raise _retyped(choices, sent, received, path)
        else:
            self._compare_conversion(choices, sent, received, path)

    def _compare_records(self, sent: Any, received: Any, path: str) -> None:
        kind = type(received)
        if not shapes.is_model(kind):
            ignored = {field.name for field in dataclasses.fields(kind) if not field.compare and not field.init}
            self._compare_fields(sent, received, path, ignored)
            return

        within = _Comparison(self._only_declared, is_validated=True)
        within._compare_fields(sent, received, path, set())
        within.compare([Any], sent.__pydantic_extra__, received.__pydantic_extra__, path)
        for name, value in (sent.__pydantic_private__ or {}).items():
            if not _is_equal(value, (received.__pydantic_private__ or {}).get(name)):
                raise InvalidRequestError(f"{path}.{name} is private and would be lost; make it a field")

    def _compare_fields(self, sent: Any, received: Any, path: str, ignored: set[str]) -> None:
        kind: type = type(received)
        for field in shapes.fields_of(kind):
            if field.name not in ignored:
                before = getattr(sent, field.name, None)
                after = getattr(received, field.name, None)
                self.compare(field.choices, before, after, f"{path}.{field.name}")

    def _compare_contents(self, choices: Choices, sent: Any, received: Any, path: str) -> None:
        if isinstance(sent, _SETS) or isinstance(received, _SETS):
            self._compare_sets(choices, sent, received, path)
        elif len(sent) != len(received):
            raise InvalidRequestError(f"{path} would arrive with other items; check its keys and its validators")
        elif isinstance(sent, abc.Mapping):
            self._compare_mappings(choices, sent, received, path)
        else:
            for index, (before, after) in enumerate(zip(sent, received, strict=True)):
                if not _is_same_scalar(before, after):
                    self.compare(shapes.item_choices(choices, index), before, after, f"{path}[{index}]")

    def _compare_sets(self, choices: Choices, sent: Any, received: Any, path: str) -> None:
        if sent == received:
            return

        inner = shapes.item_choices(choices, 0)
        by_json = {dumps(codec.encode(item, path)): item for item in received}
        for item in sent:
            text = dumps(codec.encode(item, path))
            if text in by_json:
                self.compare(inner, item, by_json[text], f"{path}[...]")
            elif not isinstance(item, abc.Hashable) or item not in received:
                raise _changed(item, f"{path}[...]")

    def _compare_mappings(self, choices: Choices, sent: Any, received: Any, path: str) -> None:
        for (key, before), key_in_order in zip(sent.items(), received, strict=True):
            new_key = key
            if key not in received:
                new_key = key_in_order
                self.compare(shapes.key_choices(choices), key, new_key, f"{path}'s key")

            after = received[new_key]
            if not _is_same_scalar(before, after):
                self.compare(shapes.member_choices(choices, key), before, after, shapes.member_path(choices, key, path))

    def _compare_conversion(self, choices: Choices, sent: Any, received: Any, path: str) -> None:
        """Compare a value that has none of the declared types with the one that it becomes."""
        if shapes.is_root_model(type(received)) and not _is_record(sent):
            self.compare(shapes.without_roots([type(received)]), sent, received.root, path)
        elif isinstance(sent, _SEQUENCES + _SETS) and isinstance(received, _SEQUENCES + _SETS):
            self._compare_contents(choices, sent, received, path)
        elif isinstance(sent, abc.Mapping) and _is_record(received):
            self._compare_input(sent, received, path)
        elif _is_record(sent) and isinstance(received, dict | list):
            self._compare_with_own_class(sent, path)
        elif not _is_lossless(sent, received):
            raise _retyped(choices, sent, received, path)

    def _compare_input(self, sent: abc.Mapping[Any, Any], received: Any, path: str) -> None:
        """Check a dictionary from which a record is built. The record's validators may change its plain values."""
        kind = type(received)
        extra = getattr(received, "__pydantic_extra__", None) or {}
        for key, item in sent.items():
            field = shapes.field_at(kind, key)
            if field is None and key not in extra and not _reads_any_key(kind):
                raise InvalidRequestError(f"{path} would lose a key that {kind.__name__} lacks; remove the key")

            if field is None:
                self._compare_models_within(item, f"{path}[...]")
            elif type(item) not in _SCALARS:
                self.compare(field.choices, item, getattr(received, field.name, None), f"{path}.{field.name}")

    def _compare_models_within(self, sent: Any, path: str) -> None:
        """Check only that the records in a validator's input are encoded in full."""
        if _is_record(sent):
            self._compare_with_own_class(sent, path)
        elif isinstance(sent, abc.Mapping | list | tuple | set | frozenset):
            for item in sent.values() if isinstance(sent, abc.Mapping) else sent:
                self._compare_models_within(item, f"{path}[...]")

    def _compare_with_own_class(self, sent: Any, path: str) -> None:
        self._compare_records(sent, codec.decode(type(sent), codec.encode(sent, path), path), path)


def _is_record(value: object) -> bool:
    return shapes.is_record(type(value))


def _class_of(value: object) -> type:
    """Return the class of a value, without the type arguments of a generic model."""
    generic = getattr(type(value), "__pydantic_generic_metadata__", {})
    return generic.get("origin") or type(value)


def _is_declared(choices: Choices, value: object) -> bool:
    """Report whether a choice takes the value as it is. An abstract one, such as Sequence, names no class to keep."""
    for kind in map(shapes.class_of, choices):
        if kind is Any:
            return True
        if (dict if shapes.is_typed_dict(kind) else kind) in type(value).__mro__:
            return True
    return False


def _is_same_scalar(sent: object, received: object) -> bool:
    return type(sent) in _SCALARS and type(sent) is type(received) and sent == received


def _is_equal(sent: Any, received: Any) -> bool:
    if isinstance(sent, Enum) and isinstance(received, Enum):
        return sent is received
    if isinstance(sent, Decimal) and isinstance(received, Decimal) and sent.is_nan():
        return received.is_nan()
    if isinstance(sent, datetime | time) and isinstance(received, datetime | time):
        return _clock_reading(sent) == _clock_reading(received)
    kind: Any = type(sent)
    if kind is type(received) and kind.__eq__ is object.__eq__:
        return True  # No copy of such an object is equal to it.

    try:
        return bool(sent == received)
    except (ValueError, TypeError):  # Arrays compare item by item.
        return repr(sent) == repr(received)


def _clock_reading(value: datetime | time) -> object:
    """Python itself never finds a time that occurs twice in its zone equal to one with a fixed offset."""
    return value.replace(tzinfo=None), value.utcoffset(), value.tzinfo is None


def _is_lossless(sent: object, received: object) -> bool:
    """Report whether one of two values is the other's JSON form, such as a UUID and its text."""
    if isinstance(sent, bytes) or isinstance(received, bytes):
        return False  # Base64 is no conversion that a caller expects.
    if isinstance(sent, int) and isinstance(received, float):
        return False
    if sent is None or received is None:
        return False
    return type(sent) in _SCALARS or type(received) in _SCALARS


def _reads_any_key(kind: type) -> bool:
    """Report whether a model has a validator that sees its whole input."""
    validators = getattr(getattr(kind, "__pydantic_decorators__", None), "model_validators", {})
    return any(validator.info.mode != "after" for validator in validators.values())


def _changed(sent: object, path: str) -> InvalidRequestError:
    if hasattr(sent, "get_secret_value"):
        return InvalidRequestError(
            f"{path} would arrive masked; send a reference to the secret, or reveal it with a field_serializer"
        )
    return InvalidRequestError(
        f"{path} would arrive with another value; check how it is excluded, serialized, validated or initialized"
    )


def _retyped(choices: Choices, sent: object, received: object, path: str) -> InvalidRequestError:
    if Any in choices:
        remedy = "annotate it with its type, or convert it to JSON values"
    elif len([choice for choice in choices if choice is not types.NoneType]) > 1:
        remedy = "make the members of its union differ in JSON, for example by a Literal field"
    else:
        remedy = "declare its own type, and do not exclude it"
    return InvalidRequestError(f"{path} would arrive as {type(received).__name__}, not {type(sent).__name__}; {remedy}")
