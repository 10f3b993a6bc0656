"""Compares a value with what its receiver decodes, so that nothing changes on the way unnoticed.

A value of a declared type should arrive equal. Another value may be converted to the declared type, as a tuple is for
`Sequence[int]` or a dictionary for a dataclass, if that loses nothing. A change names the place, and quotes no value.
"""

import dataclasses
import types
from collections import abc
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any

from .._json import dumps
from .._signals import raise_if_from_handler
from ..errors import InvalidRequestError
from . import codec, masks, shapes
from .shapes import Choices

_SCALARS = frozenset({str, int, float, bool, types.NoneType})
_SEQUENCES = (list, tuple)
_SETS = (set, frozenset)
# Values of one family compare equal whatever their classes are.
_FAMILIES = (list, tuple, _SETS, abc.Mapping)


def check(hint: Any, sent: Any, received: Any, path: str, *, only_declared: bool = False) -> None:
    """Raise InvalidRequestError for the first change. `only_declared` allows any form where no type is."""
    if sent is received and type(sent) in _SCALARS:
        return

    try:
        change = next(_Comparison(only_declared).changes(hint, sent, received, path), None)
    except Exception as error:
        raise_if_from_handler(error)
        change = f"{path} could not be checked for changes ({type(error).__name__}); convert it to JSON values"

    if change is not None:
        raise InvalidRequestError(change)


@dataclasses.dataclass(frozen=True)
class _Comparison:
    only_declared: bool
    # Within a model, validators have already run, so running them again must change nothing.
    is_validated: bool = False
    uses_enum_values: bool = False

    def changes(self, hint: Any, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        yield from _masked(sent, received, path)
        yield from self._compare(shapes.choices_of(hint), sent, received, path)

    def _compare(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        if sent is received:
            return
        if choices == [Any] and (self.only_declared or (type(sent) in (list, dict) and _is_equal(sent, received))):
            return
        if self.uses_enum_values and isinstance(sent, Enum) and _is_equal(sent.value, received):
            return  # Pydantic leaves a default as it is.
        if shapes.Converted in choices and not self.is_validated and not _is_record(sent):
            yield from _masked(sent, codec.encode(sent, path), path)
            return

        if _is_record(sent) and _class_of(sent) is _class_of(received):
            yield from self._compare_records(sent, received, path)
        elif any(isinstance(sent, family) and isinstance(received, family) for family in _FAMILIES):
            yield from self._compare_contents(choices, sent, received, path)
        elif _is_equal(sent, received):
            return
        elif type(sent) is type(received):
            yield _changed(path)
        elif _is_declared(choices, sent):
            yield from self._compare_classes(choices, sent, received, path)
        else:
            yield from self._compare_conversion(choices, sent, received, path)

    def _compare_classes(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        """Compare a value that has a declared type with one of another class."""
        if isinstance(sent, float) and type(received) is int:
            yield _changed(path)  # A serializer has rounded it.
        elif Any not in choices and _is_record(received) and _declared_class(choices, sent) is _class_of(received):
            yield _retyped([], sent, received, path)  # It is a subclass, whatever the other choices are.
        else:
            yield _retyped(choices, sent, received, path)

    def _compare_records(self, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        kind = type(received)
        if not shapes.is_model(kind):
            ignored = {field.name for field in dataclasses.fields(kind) if not field.compare and not field.init}
            yield from self._compare_fields(sent, received, path, ignored)
            return

        uses_enum_values = kind.model_config.get("use_enum_values", False)
        within = dataclasses.replace(self, is_validated=True, uses_enum_values=uses_enum_values)
        yield from within._compare_fields(sent, received, path, set())
        yield from within._compare([Any], shapes.extra_of(sent), shapes.extra_of(received), path)
        for name, value in (sent.__pydantic_private__ or {}).items():
            if not _is_equal(value, (received.__pydantic_private__ or {}).get(name)):
                yield f"{path}.{name} is private and is not sent; if it matters, make it a field"

    def _compare_fields(self, sent: Any, received: Any, path: str, ignored: set[str]) -> abc.Iterator[str]:
        kind: type = type(received)
        for field in shapes.fields_of(kind):
            if field.name in ignored:
                continue

            before = getattr(sent, field.name, None)
            after = getattr(received, field.name, None)
            changes = self._compare(field.choices, before, after, f"{path}.{field.name}")
            if field.is_sent:
                yield from changes
            elif any(changes):
                yield _changed(f"{path}.{field.name}")

    def _compare_contents(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        if isinstance(sent, _SETS) or isinstance(received, _SETS):
            yield from self._compare_sets(choices, sent, received, path)
        elif len(sent) != len(received):
            yield f"{path} would arrive with other items; check its keys and its validators"
        elif isinstance(sent, abc.Mapping):
            yield from self._compare_mappings(choices, sent, received, path)
        else:
            for index, (before, after) in enumerate(zip(sent, received, strict=True)):
                if not _is_same_scalar(before, after):
                    yield from self._compare(shapes.item_choices(choices, index), before, after, f"{path}[{index}]")

    def _compare_sets(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        if sent == received:
            return

        inner = shapes.item_choices(choices, 0)
        by_json = {dumps(codec.encode(item, path)): item for item in received}
        for item in sent:
            text = dumps(codec.encode(item, path))
            if text in by_json:
                yield from self._compare(inner, item, by_json[text], f"{path}[...]")
            elif not isinstance(item, abc.Hashable) or item not in received:
                yield _changed(f"{path}[...]")

    def _compare_mappings(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        for (key, before), key_in_order in zip(sent.items(), received, strict=True):
            new_key = key
            if key not in received:
                new_key = key_in_order
                yield from self._compare(shapes.key_choices(choices), key, new_key, f"{path}'s key")

            after = received[new_key]
            if not _is_same_scalar(before, after):
                inner = shapes.member_choices(choices, key)
                yield from self._compare(inner, before, after, shapes.member_path(choices, key, path))

    def _compare_conversion(self, choices: Choices, sent: Any, received: Any, path: str) -> abc.Iterator[str]:
        """Compare a value that has none of the declared types with the one that it becomes."""
        if shapes.is_root_model(type(received)) and not _is_record(sent):
            yield from self._compare(shapes.without_roots([type(received)]), sent, received.root, path)
        elif _is_collection(sent) and _is_collection(received):
            yield from self._compare_contents(choices, sent, received, path)
        elif isinstance(sent, abc.Mapping) and _is_record(received):
            yield from self._compare_input(sent, received, path)
        elif _is_record(sent) and isinstance(received, dict | list):
            return  # The receiver asks for the record's JSON form.
        elif not _is_lossless(sent, received):
            yield _retyped(choices, sent, received, path)

    def _compare_input(self, sent: abc.Mapping[Any, Any], received: Any, path: str) -> abc.Iterator[str]:
        """Check a dictionary from which a record is built. The record's validators may change its plain values."""
        kind = type(received)
        for key, item in sent.items():
            field = shapes.field_at(kind, key)
            if field is None and shapes.reads_any_key(kind):
                yield from _masked(item, codec.encode(item, path), f"{path}[...]")
            elif field is None and key not in shapes.extra_of(received):
                yield f"{path} would lose a key that {kind.__name__} lacks; remove the key"
            elif field is not None and type(item) not in _SCALARS:
                after = getattr(received, field.name, None)
                yield from self._compare(field.choices, item, after, f"{path}.{field.name}")


def _is_collection(value: object) -> bool:
    return isinstance(value, _SEQUENCES + _SETS)


def _is_union(choices: Choices) -> bool:
    return len([choice for choice in choices if choice not in (types.NoneType, shapes.Converted)]) > 1


def _declared_class(choices: Choices, value: object) -> type | None:
    """Return the nearest of a value's classes that is among the choices."""
    kinds = [shapes.class_of(choice) for choice in choices]
    return next((_without_arguments(kind) for kind in type(value).__mro__ if kind in kinds), None)


def _is_record(value: object) -> bool:
    return shapes.is_record(type(value))


def _class_of(value: object) -> type:
    return _without_arguments(type(value))


def _without_arguments(kind: type) -> type:
    """Return a class without the type arguments of a generic model."""
    generic = getattr(kind, "__pydantic_generic_metadata__", {})
    return generic.get("origin") or kind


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
    has_no_equality = kind.__eq__ is object.__eq__
    if has_no_equality and kind is type(received):
        return True  # No copy of such an object is equal to it.

    try:
        return bool(sent == received)
    except (ValueError, TypeError) as error:  # Arrays compare item by item.
        raise_if_from_handler(error)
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
    if type(sent) is date and isinstance(received, datetime):
        return sent == received.date()
    return type(sent) in _SCALARS or type(received) in _SCALARS


def _masked(sent: object, received: object, path: str) -> abc.Iterator[str]:
    remedy = "send a reference to the secret, or reveal it with a field_serializer"
    for place in masks.find(sent, received, path):
        yield f"{place} would arrive masked; {remedy}"


def _changed(path: str) -> str:
    remedy = "check how it is excluded, serialized, validated or initialized"
    return f"{path} would arrive with another value; {remedy}"


def _retyped(choices: Choices, sent: object, received: object, path: str) -> str:
    if Any in choices:
        remedy = "declare its type, as with an annotation or a step's type=, or convert it to JSON values"
    elif _is_union(choices):
        remedy = "make the members of its union differ in JSON, for example by a Literal field"
    else:
        remedy = "declare its own type, and do not exclude it"
    return f"{path} would arrive as {type(received).__name__}, not {type(sent).__name__}; {remedy}"
