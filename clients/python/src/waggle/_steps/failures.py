"""Converts the error of a step to JSON, and back in a later run.

Stored text never causes an import or a call of the application's constructors. It can only select an exception class
that the process has loaded. The exception is allocated by its built-in base class, and gets its data assigned.
"""

from datetime import date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import UUID

from .._handle.status import JobStep
from .._reports import LARGE_VALUE_BYTES, encode_report
from .._tasks import codec
from .._tasks.api import Row
from .._tasks.signature import encode_result
from .._tasks.stack import type_name
from ..errors import WaggleError

# These leave room for JSON's escapes and for the names of other steps.
_MAX_MESSAGE_BYTES = 8 << 10
_MAX_SUMMARY_BYTES = 1 << 10
_MAX_TYPE_BYTES = 256
_MAX_DESCRIPTION_BYTES = LARGE_VALUE_BYTES - (4 << 10)
_MAX_GROUP_DEPTH = 8

# The types besides JSON's that an error's data keeps.
_DATA_TYPES: dict[str, type] = {
    kind.__name__: kind for kind in (bytes, tuple, set, frozenset, Decimal, UUID, datetime, date, time)
}
# What an OSError holds outside its `args` and `__dict__`.
_OS_FIELDS = ("errno", "strerror", "filename", "filename2")


class StepFailed(WaggleError):
    """Stands for the error of a step in an earlier run, if that error's class cannot be restored."""

    type: str = ""
    """The name of the original error's class."""
    message: str = ""
    """The first 8 KiB of its text."""


def describe(error: BaseException) -> Row:
    """Return the stored form of an error. Data that JSON cannot hold, or that is too large, is left out."""
    try:
        description = _with_data(error, depth=0)
        encode_report(description, "the error", _MAX_DESCRIPTION_BYTES)
    except Exception:
        return _without_data(error)
    return description


def summarize(error: BaseException) -> Row:
    """Return only the name of an error's class and the start of its text."""
    return {"type": _cut(type_name(error), _MAX_TYPE_BYTES), "message": _cut(_message(error), _MAX_SUMMARY_BYTES)}


def rebuild(step: JobStep) -> tuple[BaseException, bool]:
    """Return the error that a step has stored, and whether it has the class and all data of the original."""
    return _rebuild(_fields(step))


def text_field(step: JobStep, name: str) -> str | None:
    """Return a member of a stored error, if it is text."""
    value = _fields(step).get(name)
    return value if isinstance(value, str) and value else None


def abandoned_key(step: JobStep) -> str | None:
    """Return the name whose outcome a stored abandonment replaces."""
    return text_field(step, "abandons")


def abandoned_after(step: JobStep) -> float | None:
    """Return how many seconds into its run the handler gave a step up. It is None for any other outcome."""
    elapsed = _fields(step).get("abandonedAfterMs") if step.kind == "error" else None
    return elapsed / 1000 if isinstance(elapsed, int) else None


def _fields(step: JobStep) -> Row:
    return step.value if isinstance(step.value, dict) else {}


def _without_data(error: BaseException) -> Row:
    kind = type(error)
    identity = {"module": _cut(kind.__module__, _MAX_TYPE_BYTES), "name": _cut(kind.__qualname__, _MAX_TYPE_BYTES)}
    return {"type": _cut(type_name(error), _MAX_TYPE_BYTES), "message": _message(error), "python": identity}


def _with_data(error: BaseException, depth: int) -> Row:
    attributes = dict(vars(error))
    if isinstance(error, OSError):
        attributes |= {name: getattr(error, name) for name in _OS_FIELDS if getattr(error, name) is not None}
    packed = {name: _pack(value) for name, value in attributes.items()}
    kept = {name: value for name, value in packed.items() if value is not None}

    data: Row = {"attributes": kept}
    if isinstance(error, BaseExceptionGroup) and depth < _MAX_GROUP_DEPTH:
        data["args"] = [_pack(error.message)]
        data["members"] = [_with_data(member, depth + 1) for member in error.exceptions]
    elif None not in (arguments := [_pack(argument) for argument in error.args]):
        data["args"] = arguments

    has_slots = any(vars(kind).get("__slots__") for kind in type(error).__mro__)
    data["complete"] = "args" in data and len(kept) == len(packed) and not has_slots and error.__cause__ is None

    description = _without_data(error)
    description["python"] |= data
    return description


def _pack(value: object) -> list[Any] | None:
    """Return the name of a value's type and its JSON form, or None if it would not be restored as it is."""
    name = type(value).__name__ if type(value) in _DATA_TYPES.values() else ""
    try:
        encoded = encode_result(_DATA_TYPES.get(name, Any), value, "data")
        encode_report(encoded, "data", _MAX_DESCRIPTION_BYTES)
    except Exception:
        return None
    return [name, encoded]


def _unpack(packed: list[Any]) -> Any:
    name, encoded = packed
    return codec.decode(_DATA_TYPES.get(name, Any), encoded, "data")


def _rebuild(description: Row) -> tuple[BaseException, bool]:
    try:
        return _restore(description["python"], description["message"])
    except Exception:  # The class is unknown or cannot be allocated, or another SDK has stored the error.
        return _substitute(description), False


def _restore(data: Row, message: str) -> tuple[BaseException, bool]:
    kinds = _loaded_classes(data["module"], data["name"])
    arguments = [_unpack(each) for each in data["args"]] if "args" in data else [message]
    members = [_rebuild(member) for member in data.get("members", ())]
    if members:
        arguments.append([member for member, _ in members])

    # A class that a function defines may exist several times.
    kind = kinds[-1]
    base: Any = next(each for each in kind.__mro__ if each.__module__ == "builtins")
    error: BaseException = base.__new__(kind, *arguments)
    base.__init__(error, *arguments)

    for name, packed in data.get("attributes", {}).items():
        if isinstance(error, OSError) and name in _OS_FIELDS:
            vars(OSError)[name].__set__(error, _unpack(packed))
        else:
            vars(error)[name] = _unpack(packed)

    # This raises if the text needs data that was left out.
    has_same_text = _cut(str(error), _MAX_MESSAGE_BYTES) == message
    is_complete = data.get("complete") is True and all(is_exact for _, is_exact in members)
    return error, is_complete and has_same_text and len(kinds) == 1


def _loaded_classes(module: str, name: str) -> list[type[BaseException]]:
    """Return the exception classes with this name, oldest first."""
    kinds = [BaseException]
    for kind in kinds:  # The list grows.
        kinds += type.__subclasses__(kind)
    return [kind for kind in dict.fromkeys(kinds) if kind.__qualname__ == name and kind.__module__ == module]


def _substitute(description: Row) -> StepFailed:
    kind = str(description.get("type", ""))
    message = str(description.get("message", ""))

    error = StepFailed(f"{kind}: {message}" if message else kind)
    error.type = kind
    error.message = message
    return error


def _message(error: BaseException) -> str:
    try:
        return _cut(str(error), _MAX_MESSAGE_BYTES)
    except Exception:
        return ""


def _cut(text: str, limit: int) -> str:
    return text[:limit].encode(errors="replace")[:limit].decode(errors="ignore")
