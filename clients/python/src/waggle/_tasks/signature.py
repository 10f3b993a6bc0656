"""Maps a call of a task's function to a JSON object, and back."""

import inspect
import re
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..errors import InvalidRequestError
from . import codec, hints
from .outcomes import Outcomes

_OUTCOMES = re.compile(r"\bOutcomes\b")


def check_function(function: Callable[..., object]) -> None:
    """Raise InvalidRequestError unless the function can be a task."""
    if not callable(function):
        raise InvalidRequestError("a task must be a function; give options by keyword, as in @app.task(name=...)")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise InvalidRequestError("a task must not yield; return a list instead")

    for parameter in hints.signature_of(function).parameters.values():
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
            raise InvalidRequestError(
                f"the parameter {parameter.name!r} is only positional, but a task's arguments are sent by name; "
                "use an ordinary parameter"
            )


class Signature:
    """The parameters and result of a function. Create it once the function's module has defined all its types."""

    def __init__(self, function: Callable[..., object]) -> None:
        signature = hints.signature_of(function)
        # The class is often imported only for type checkers.
        namespace = {"Outcomes": Outcomes, **getattr(inspect.unwrap(function), "__globals__", {})}

        self.result_type = hints.resolve(signature.return_annotation, namespace)
        # The parameters that receive the previous stage, and the types of their results.
        self.outcomes: dict[str, Any] = {}
        # The arguments that have no default.
        self.required: list[str] = []
        self._types: dict[str, Any] = {}
        # The type of **kwargs, if the function has them.
        self._extra_type: Any = None

        for parameter in signature.parameters.values():
            self._add(parameter, hints.resolve(parameter.annotation, namespace))

        sent = [parameter for name, parameter in signature.parameters.items() if name not in self.outcomes]
        self._sent = signature.replace(parameters=sent)

    def encode(self, args: Sequence[object], kwargs: Mapping[str, object]) -> dict[str, Any]:
        """Return the payload for a call. Raises InvalidRequestError if a worker would refuse it."""
        try:
            self._sent.bind(*args, **kwargs)
        except TypeError as problem:
            raise InvalidRequestError(str(problem)) from None

        given = dict(zip(self._types, args, strict=False), **kwargs)
        payload = {name: codec.encode(value, name) for name, value in given.items()}
        self.decode(payload)
        return payload

    def decode(self, payload: object) -> dict[str, Any]:
        """Return the keyword arguments for a payload. Unknown ones are dropped: the sender may be newer."""
        if not isinstance(payload, dict):
            raise InvalidRequestError(f"the payload must be a JSON object, not {type(payload).__name__}")
        for name in self.required:
            if name not in payload:
                raise InvalidRequestError(f"{name} is missing")

        arguments = {}
        for name, value in payload.items():
            hint = self._types.get(name, self._extra_type)
            if hint is not None:
                arguments[name] = codec.decode(hint, value, name)
        return arguments

    def _add(self, parameter: inspect.Parameter, hint: Any) -> None:
        # The type of the results may be imported only for type checkers.
        is_unresolved = hint is Any and _OUTCOMES.search(str(parameter.annotation))
        if hint is Outcomes or is_unresolved:
            self.outcomes[parameter.name] = Any
        elif typing.get_origin(hint) is Outcomes:
            self.outcomes[parameter.name] = typing.get_args(hint)[0]
        elif parameter.kind is parameter.VAR_KEYWORD:
            self._extra_type = hint
        else:
            self._types[parameter.name] = hint
            if parameter.default is parameter.empty:
                self.required.append(parameter.name)
