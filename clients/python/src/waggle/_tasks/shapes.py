"""What an annotation declares at each place in a value, for code that walks through the value.

A place has a list of choices, because of unions. A choice is a class, a generic such as `list[int]`, or Any.
"""

import dataclasses
import functools
import types
import typing
from collections import abc
from typing import Any

from .._signals import suppress_failure
from .hints import field_types, qualifier

type Choices = list[Any]


class Converted:
    """A further choice at a place whose annotation has a Pydantic validator, which may change the value."""


@dataclasses.dataclass(frozen=True)
class Field:
    """A field of a record: a dataclass, a Pydantic model or a TypedDict."""

    name: str
    choices: Choices
    written_as: str
    """Its key in the JSON that Pydantic writes."""
    read_as: tuple[str, ...]
    """The keys under which Pydantic reads it."""
    is_sent: bool = True
    """False if the receiver gets its default, because it is excluded or the constructor does not take it."""

    @property
    def keys(self) -> tuple[str, ...]:
        """All keys that can stand for the field in a payload."""
        return (self.written_as, *self.read_as)


def choices_of(hint: Any) -> Choices:
    """Return the choices of an annotation, without its unions, aliases and qualifiers."""
    origin = typing.get_origin(hint) or hint
    arguments = typing.get_args(hint)
    if origin is typing.Union or origin is types.UnionType:
        return _merged(map(choices_of, arguments))
    if origin is typing.Literal:
        return _merged([type(literal)] for literal in arguments)
    if origin is typing.Annotated and any(map(_converts, arguments[1:])):
        return [*choices_of(arguments[0]), Converted]
    if origin is typing.Annotated or qualifier(hint):
        return choices_of(arguments[0])

    if hint is None:
        return [types.NoneType]
    if hint is Any or hint is object:
        return [Any]
    if isinstance(origin, type):
        return [hint]
    if isinstance(hint, typing.NewType):
        return choices_of(hint.__supertype__)
    return choices_of(getattr(origin, "__value__", Any))


def class_of(choice: Any) -> Any:
    """Return a choice without its type arguments."""
    return typing.get_origin(choice) or choice


def is_model(kind: type) -> bool:
    """Report whether a class is a Pydantic model."""
    return hasattr(kind, "model_validate_json")


def is_root_model(kind: type) -> bool:
    """Report whether a class is a Pydantic model whose JSON is that of its only field."""
    return getattr(kind, "__pydantic_root_model__", False)


def is_typed_dict(kind: type) -> bool:
    """Report whether a class is a TypedDict, which may come from typing_extensions."""
    return hasattr(kind, "__required_keys__")


def is_record(kind: type) -> bool:
    """Report whether a class has `fields_of`."""
    return is_model(kind) or dataclasses.is_dataclass(kind) or is_typed_dict(kind)


def reads_any_key(kind: type) -> bool:
    """Report whether a model has a validator or constructor that sees its whole input."""
    if getattr(kind, "__pydantic_custom_init__", False):
        return True

    decorators = getattr(kind, "__pydantic_decorators__", None)
    if decorators is None:
        return False

    validators = [*decorators.model_validators.values(), *decorators.root_validators.values()]
    return any(validator.info.mode != "after" for validator in validators)


def extra_of(value: object) -> dict[str, Any]:
    """Return the members that a model keeps although it does not declare them."""
    return getattr(value, "__pydantic_extra__", None) or {}


@functools.lru_cache(maxsize=1024)
def fields_of(kind: Any) -> tuple[Field, ...]:
    """Return the fields of a record, and none for another class."""
    if is_model(kind):
        with suppress_failure():  # BaseModel itself cannot be built.
            kind.model_rebuild(raise_errors=False)  # Resolves the types that are defined below the model.
        return tuple(_model_field(name, info, kind.model_config) for name, info in kind.model_fields.items())
    if not is_record(kind):
        return ()

    hints = field_types(kind)
    names = hints if is_typed_dict(kind) else [field.name for field in dataclasses.fields(kind)]
    aliased = getattr(kind, "__pydantic_fields__", {})
    declared = getattr(kind, "__dataclass_fields__", {})
    fields = []
    for name in names:
        if name in aliased:
            fields.append(_model_field(name, aliased[name], {"populate_by_name": True}))
        else:
            is_sent = name not in declared or declared[name].init
            fields.append(Field(name, choices_of(hints.get(name, Any)), name, (name,), is_sent))
    return tuple(fields)


def field_at(kind: type, key: object) -> Field | None:
    """Return the field for a key of a record's JSON object."""
    return _fields_by_key(kind).get(key)


def misfit(kind: type, value: dict[str, Any]) -> tuple[int, int]:
    """Count the keys of a JSON object that a record lacks, and the fields that the object lacks."""
    if not is_record(kind) or is_root_model(kind):
        return 0, 0

    unknown = sum(field_at(kind, key) is None for key in value)
    missing = sum(value.keys().isdisjoint(field.keys) for field in fields_of(kind))
    return unknown, missing


def without_roots(choices: Choices) -> Choices:
    """Replace each root model with the choices for its content."""
    return _merged(
        without_roots(fields_of(choice)[0].choices) if is_root_model(choice) else [choice] for choice in choices
    )


def item_choices(choices: Choices, index: int) -> Choices:
    """Return the choices for an item of a list, tuple or set."""
    return _merged(_item_choices(choice, index) for choice in without_roots(choices))


def key_choices(choices: Choices) -> Choices:
    """Return the choices for the keys of a dictionary."""
    return _merged(_mapping_choices(choice, 0) for choice in without_roots(choices))


def member_choices(choices: Choices, key: object) -> Choices:
    """Return the choices for the value under a key of a dictionary or a record's JSON object."""
    return _merged(_member_choices(choice, key) for choice in without_roots(choices))


def member_path(choices: Choices, key: object, path: str) -> str:
    """Extend a path. It names the key only if that is a declared field, because other keys are data."""
    is_declared = any(field_at(class_of(choice), key) for choice in without_roots(choices))
    return f"{path}.{key}" if is_declared else f"{path}[...]"


def _item_choices(choice: Any, index: int) -> Choices:
    kind = class_of(choice)
    hints = typing.get_args(choice)
    if choice is Any:
        return [Any]
    if not issubclass(kind, abc.Iterable) or issubclass(kind, str | bytes | abc.Mapping) or is_record(kind):
        return []

    if hasattr(kind, "_fields"):
        hints = tuple(field_types(kind).get(name, Any) for name in kind._fields)
    elif kind is not tuple or not hints or hints[-1] is Ellipsis:
        return choices_of(hints[0] if hints else Any)
    return choices_of(hints[index]) if index < len(hints) else []


def _member_choices(choice: Any, key: object) -> Choices:
    field = field_at(class_of(choice), key)
    return _mapping_choices(choice, 1) if field is None else field.choices


def _mapping_choices(choice: Any, position: int) -> Choices:
    if choice is not Any and not issubclass(class_of(choice), abc.Mapping):
        return []

    hints = typing.get_args(choice)
    return choices_of(hints[position] if len(hints) == 2 else Any)


@functools.lru_cache(maxsize=1024)
def _fields_by_key(kind: type) -> dict[object, Field]:
    return {key: field for field in fields_of(kind) for key in field.keys}


def _model_field(name: str, info: Any, config: abc.Mapping[str, Any]) -> Field:
    alias = info.validation_alias or info.alias
    read_as = []
    if alias is not None and config.get("validate_by_alias", True):
        for choice in getattr(alias, "choices", [alias]):
            read_as.append(choice if isinstance(choice, str) else choice.path[0])
    if not read_as or config.get("populate_by_name") or config.get("validate_by_name"):
        read_as.append(name)

    written_as = info.serialization_alias or info.alias or name
    return Field(name, choices_of(info.annotation), written_as, tuple(read_as), is_sent=not info.exclude)


def _converts(metadata: object) -> bool:
    if not type(metadata).__module__.startswith("pydantic"):
        return False
    return hasattr(metadata, "func") or hasattr(metadata, "to_lower")


def _merged(lists: abc.Iterable[Choices]) -> Choices:
    merged: Choices = []
    for choices in lists:
        merged += [choice for choice in choices if choice not in merged]
    return merged
