"""Reads type annotations. Each is resolved on its own, since some may name types that exist only for type checkers."""

import annotationlib
import functools
import inspect
import logging
import sys
import types
import typing
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature, whose annotations may still need `resolve`."""
    return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)


def return_annotation(function: Callable[..., object]) -> Any:
    """Return that part of `signature_of`. For an ordinary function, this is much faster."""
    if type(function) is not types.FunctionType or vars(function):  # It may name another signature.
        return signature_of(function).return_annotation

    annotations = annotationlib.get_annotations(function, format=annotationlib.Format.FORWARDREF)
    return annotations.get("return", inspect.Parameter.empty)


def resolve(annotation: object, namespace: dict[str, Any], warn: Callable[[str], None] | None = None) -> Any:
    """Return the type for an annotation, or Any if it is missing or unknown. `warn` replaces the logger."""
    if annotation is inspect.Parameter.empty:
        return Any
    if annotation is None:
        return types.NoneType
    if type(annotation) is type:
        return annotation

    holder = types.SimpleNamespace(__annotations__={"value": annotation})
    try:
        return typing.get_type_hints(holder, namespace, {}, include_extras=True)["value"]
    except NameError as error:
        warn = warn or logging.getLogger("waggle").warning
        warn(
            f"values of the type {annotation!r} stay plain JSON: {error}; define or import it at the top of its module"
        )
        return Any


@functools.lru_cache(maxsize=1024)
def field_types(kind: type) -> dict[str, Any]:
    """Return the types of a class's attributes, including inherited ones."""
    found = {}
    for base in reversed(kind.__mro__):
        namespace = getattr(sys.modules.get(base.__module__), "__dict__", {})
        for name, annotation in annotationlib.get_annotations(base, format=annotationlib.Format.FORWARDREF).items():
            if "ClassVar" in str(annotation):
                continue

            # Qualifiers such as Final are valid only in a class.
            hint = typing.ForwardRef(annotation, is_class=True) if isinstance(annotation, str) else annotation
            found[name] = resolve(hint, namespace)
    return found


def qualifier(hint: Any) -> str | None:
    """Return the name of a qualifier such as NotRequired. It can come from typing or from typing_extensions."""
    name = getattr(typing.get_origin(hint), "_name", None)
    return name if name in ("Required", "NotRequired", "ReadOnly", "Final") else None
