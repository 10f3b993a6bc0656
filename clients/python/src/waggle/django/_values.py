"""Carries dictionaries whose keys are not strings, which Django allows and JSON does not.

Such a dictionary becomes `{"waggle:pairs": [[key, value], ...]}`. All other values stay as they are.
"""

from typing import Any

_PAIRS = "waggle:pairs"


def pack(value: Any) -> Any:
    """Return JSON values for a result of Django's `normalize_json`."""
    if isinstance(value, list):
        return [pack(item) for item in value]
    if not isinstance(value, dict):
        return value

    if _PAIRS in value or not all(isinstance(key, str) for key in value):
        return {_PAIRS: [[key, pack(item)] for key, item in value.items()]}
    return {key: pack(item) for key, item in value.items()}


def unpack(value: Any) -> Any:
    """Reverse `pack`."""
    if isinstance(value, list):
        return [unpack(item) for item in value]
    if not isinstance(value, dict):
        return value

    pairs = value[_PAIRS] if value.keys() == {_PAIRS} else value.items()
    return {key: unpack(item) for key, item in pairs}


def argument_fields(args: list[Any], kwargs: dict[str, Any]) -> dict[str, Any]:
    """Return the part of a payload that holds the arguments."""
    plain = {"args": args, "kwargs": kwargs}
    packed = pack(plain)
    if packed == plain:
        return plain

    # A worker of release 0.6.0 fails on the nulls, instead of passing the pairs to the task.
    return {"args": None, "kwargs": None, "packed": packed}
