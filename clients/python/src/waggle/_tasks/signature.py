"""Maps a call of a task's function to a JSON object, and back."""

import inspect
import re
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._signals import raise_if_from_handler
from ..errors import InvalidRequestError, WaggleError
from . import codec, dropped, fidelity, hints, shapes
from .outcomes import Outcomes, read_outcome

_OUTCOMES = re.compile(r"\bOutcomes\b")
_MAX_SHOWN_PATHS = 5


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


def names_outcomes(parameter: inspect.Parameter) -> bool:
    """Report whether a parameter's annotation mentions Outcomes, without evaluating it."""
    return _OUTCOMES.search(str(parameter.annotation)) is not None


def encode_result(result_type: Any, result: object, path: str, *, only_declared: bool = False) -> Any:
    """Return a result as JSON values. Raises InvalidRequestError if its reader would get another value."""
    encoded = codec.encode(result, path)
    try:
        # A constructor may modify its input, so it gets a copy.
        received = codec.decode(result_type, codec.encode(encoded, path), path)
    except Exception as error:
        raise_if_from_handler(error)
        return encoded  # The reader gets this error.

    fidelity.check(result_type, result, received, path, only_declared=only_declared)
    return encoded


class Signature:
    """The parameters and result of a function. Create it once the function's module has defined all its types."""

    def __init__(self, function: Callable[..., object], is_external: bool, ignores_unknown: bool) -> None:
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
        self._extra_path = ""
        self._is_external = is_external
        self._last_form: tuple[object, ...] = ()
        self._ignores_unknown = ignores_unknown

        for parameter in signature.parameters.values():
            self._add(parameter, hints.resolve(parameter.annotation, namespace))

        sent = [parameter for name, parameter in signature.parameters.items() if name not in self.outcomes]
        self._sent = signature.replace(parameters=sent)

    def encode(self, args: Sequence[object], kwargs: Mapping[str, object]) -> dict[str, Any]:
        """Return the payload for a call. Raises InvalidRequestError if a worker would refuse or change it."""
        # Binding is slow, and depends only on the form of the call.
        form = (len(args), *kwargs)
        if form != self._last_form:
            try:
                self._sent.bind(*args, **kwargs)
            except TypeError as problem:
                raise_if_from_handler(problem)
                raise InvalidRequestError(str(problem)) from None
            self._last_form = form

        given = dict(zip(self._types, args, strict=False), **kwargs)
        payload = {name: codec.encode(value, self._path(name)) for name, value in given.items()}
        for name, received in self._decode(payload).items():
            # Another program may know a type that the declaration of its task leaves out.
            fidelity.check(self._type(name), given[name], received, self._path(name), only_declared=self._is_external)
        return payload

    def decode(self, payload: Any) -> dict[str, Any]:
        """Return the keyword arguments for a payload.

        Raises InvalidRequestError for a bad payload, and WaggleError for an unknown argument or field, which another
        release of the handler may know.
        """
        if isinstance(payload, dict):
            self._refuse_unknown([dropped.shown_name(name) for name in payload if self._type(name) is None])

        arguments = self._decode(payload)
        for name, decoded in arguments.items():
            self._refuse_unknown_fields(self._type(name), payload[name], decoded, self._path(name))
        return arguments

    def decode_outcomes(
        self, rows: Sequence[Mapping[str, Any]], declared_type: Callable[[Mapping[str, Any]], Any]
    ) -> dict[str, Outcomes[Any]]:
        """Return the keyword arguments for the previous stage. Without a type, a result has that of its own task."""
        arguments = {}
        for name, result_type in self.outcomes.items():
            outcomes = []
            for row in rows:
                hint = declared_type(row) if result_type is Any else result_type
                outcome = read_outcome(row, hint)
                self._refuse_unknown_fields(hint, row.get("result"), outcome.result, f"{name}[...].result")
                outcomes.append(outcome)
            arguments[name] = Outcomes(outcomes)
        return arguments

    def encode_result(self, result: object) -> Any:
        """Return the function's result as JSON values; see the function `encode_result`."""
        return encode_result(self.result_type, result, "result")

    def _decode(self, payload: object) -> dict[str, Any]:
        if not isinstance(payload, dict):
            raise InvalidRequestError(f"the payload must be a JSON object, not {type(payload).__name__}")
        for name in self.required:
            if name not in payload:
                raise InvalidRequestError(f"{name} is missing")

        arguments = {}
        for name, value in payload.items():
            hint = self._type(name)
            if hint is not None:
                arguments[name] = codec.decode(hint, value, self._path(name))
        return arguments

    def _type(self, name: str) -> Any:
        return self._types.get(name, self._extra_type)

    def _path(self, name: str) -> str:
        """Return an argument's name for errors. Those of **kwargs are the keys of a dictionary."""
        return name if name in self._types else self._extra_path

    def _refuse_unknown_fields(self, hint: Any, value: Any, decoded: Any, path: str) -> None:
        if decoded is value or self._ignores_unknown:
            return

        try:
            paths = list(dropped.find(shapes.choices_of(hint), value, decoded, path))
        except Exception:  # Pydantic can read types whose annotations cannot be resolved here.
            return
        self._refuse_unknown(paths)

    def _refuse_unknown(self, paths: list[str]) -> None:
        if not paths or self._ignores_unknown:
            return

        shown = ", ".join(sorted(set(paths))[:_MAX_SHOWN_PATHS])
        raise WaggleError(
            f"the job has arguments that its handler does not declare: {shown}; "
            "accept them until their jobs are done, or give the task ignore_unknown_args=True"
        )

    def _add(self, parameter: inspect.Parameter, hint: Any) -> None:
        # The type of the results may be imported only for type checkers.
        is_unresolved = hint is Any and names_outcomes(parameter)
        if hint is Outcomes or is_unresolved:
            self.outcomes[parameter.name] = Any
        elif typing.get_origin(hint) is Outcomes:
            self.outcomes[parameter.name] = typing.get_args(hint)[0]
        elif parameter.kind is parameter.VAR_KEYWORD:
            self._extra_type = hint
            self._extra_path = f"{parameter.name}[...]"
        else:
            self._types[parameter.name] = hint
            if parameter.default is parameter.empty:
                self.required.append(parameter.name)
