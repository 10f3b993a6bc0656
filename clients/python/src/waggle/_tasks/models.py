"""Adapts JSON values to Pydantic's validation, and its errors to text without payload data."""

import functools
import typing
from collections.abc import Sequence
from typing import Any

from . import parts, shapes
from .shapes import Choices


def with_input_keys(choices: Choices, value: Any) -> Any:
    """Return a JSON value in which each field is under a key that Pydantic reads, which may not be the one it wrote."""
    if not isinstance(value, list | dict) or not any(map(_has_unread_alias, _records_in(choices))):
        return value
    if isinstance(value, list):
        return [with_input_keys(shapes.item_choices(choices, index), item) for index, item in enumerate(value)]

    kinds = map(shapes.class_of, shapes.without_roots(choices))
    records = [kind for kind in kinds if shapes.is_record(kind) or kind is dict]
    kind = min(records, key=lambda kind: shapes.misfit(kind, value), default=dict)

    adapted = {}
    for key, item in value.items():
        field = shapes.field_at(kind, key)
        is_unread = field is not None and value.keys().isdisjoint(field.read_as)
        input_key = field.read_as[0] if field is not None and is_unread else key
        adapted[input_key] = with_input_keys(shapes.member_choices(choices, key), item)
    return adapted


def sort_sets(value: Any, dumped: Any) -> None:
    """Sort each list in a model's dump that was a set."""
    if not isinstance(dumped, list | dict):
        return

    for _, part, counterpart in parts.pairs(value, dumped):
        sort_sets(part, counterpart)
    if isinstance(value, set | frozenset) and isinstance(dumped, list) and len(dumped) == len(value):
        dumped.sort(key=repr)


def error_path(choices: Choices, value: Any, location: Sequence[object], path: str) -> str:
    """Extend a path by the location of a Pydantic error, which mixes fields, indexes, keys and the tags of unions."""
    for position, step in enumerate(location, 1):
        if isinstance(value, list) and isinstance(step, int) and 0 <= step < len(value):
            path = f"{path}[{step}]"
            choices = shapes.item_choices(choices, step)
            value = value[step]
        elif isinstance(value, dict) and (step in value or position == len(location)):
            path = shapes.member_path(choices, step, path)
            choices = shapes.member_choices(choices, step)
            value = value.get(step)
    return path


@functools.lru_cache(maxsize=1024)
def _has_unread_alias(record: type) -> bool:
    """Report whether a record, or one within it, writes a field under a key that it does not read."""
    records = [record]
    for kind in records:  # The list grows.
        for field in shapes.fields_of(kind):
            if field.written_as not in field.read_as:
                return True
            records += [inner for inner in _records_in(field.choices) if inner not in records]
    return False


def _records_in(choices: Choices) -> list[type]:
    """Return the records among the choices and their type arguments."""
    seen = list(choices)
    for choice in seen:  # The list grows.
        for argument in typing.get_args(choice):
            seen += [inner for inner in shapes.choices_of(argument) if inner not in seen]
    return [kind for kind in map(shapes.class_of, seen) if shapes.is_record(kind)]
