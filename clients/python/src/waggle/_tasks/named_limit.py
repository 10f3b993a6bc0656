"""A limit that tasks share, and the requests that change a limit while its jobs run."""

from collections.abc import Awaitable, Callable, Coroutine
from datetime import datetime
from typing import Any

from .._client import AsyncClient
from .._duration import Duration, milliseconds, parse_time
from .._eager import eager
from .._json import dumps
from ..errors import InvalidRequestError
from . import api
from .limit import Limit, check_numbers, encode_value
lazy from .app import App

type _Request[T] = Callable[[AsyncClient], Awaitable[T]]

# None is a value too.
_ALL_VALUES = sentinel("_ALL_VALUES")
_MAX_HOLD_MS = 7 * 86400 * 1000
_UNSUPPORTED = (
    "the brokers cannot set, reset or hold a limit yet; "
    "upgrade every broker to 0.8.0 or later, then run `waggle migrate finalize`"
)


class NamedLimit:
    """One budget for all tasks of an app that have it as their `limit`. Get one from `App.limit`.

    Its methods apply to one `value` of the argument `by`, or without it to all values. None is the value of jobs whose
    argument is None. They raise NotFoundError until a worker has declared the limit, which it does at its start.
    """

    def __init__(self, app: App, name: str, numbers: Limit | None) -> None:
        self._app = app
        self._name = name
        self._numbers = numbers

    @property
    def name(self) -> str:
        """The name that identifies it within its app, in every language."""
        return self._name

    def __repr__(self) -> str:
        return f"<NamedLimit {self.name} of {self._app.name}>"

    def set(self, value: object = _ALL_VALUES, *, rate: float | None = None, concurrency: int | None = None) -> None:
        """Override the declared numbers until `reset`, also across deploys. It needs the grant `manage`.

        `rate` counts in the limit's `per`. A number that is left out keeps its earlier override. A value's override
        goes before that for all values.
        """
        self._app._connection.call(self._set(value, rate, concurrency))

    @eager
    def set_async(
        self, value: object = _ALL_VALUES, *, rate: float | None = None, concurrency: int | None = None
    ) -> Coroutine[Any, Any, None]:
        """Do the same as `set` in asyncio."""
        return self._app._connection.call_async(self._set(value, rate, concurrency))

    def reset(self, value: object = _ALL_VALUES) -> bool:
        """Remove an override and a hold, and report whether there was one. It needs the grant `manage`.

        Without a value, the overrides and holds of single values stay.
        """
        return self._app._connection.call(self._reset(value))

    @eager
    def reset_async(self, value: object = _ALL_VALUES) -> Coroutine[Any, Any, bool]:
        """Do the same as `reset` in asyncio."""
        return self._app._connection.call_async(self._reset(value))

    def hold(self, duration: Duration, value: object = _ALL_VALUES) -> datetime:
        """Start no jobs for up to seven days, and return when the hold ends. It never shortens an earlier hold."""
        return self._app._connection.call(self._hold(duration, value))

    @eager
    def hold_async(self, duration: Duration, value: object = _ALL_VALUES) -> Coroutine[Any, Any, datetime]:
        """Do the same as `hold` in asyncio."""
        return self._app._connection.call_async(self._hold(duration, value))

    def _set(self, value: object, rate: float | None, concurrency: int | None) -> _Request[None]:
        check_numbers("set", rate, concurrency)
        numbers = {"rate": rate, "concurrency": concurrency}
        given = {name: number for name, number in numbers.items() if number is not None}
        return self._request("set", value, given, lambda _: None)

    def _reset(self, value: object) -> _Request[bool]:
        return self._request("reset", value, {}, lambda body: bool(body["removed"]))

    def _hold(self, duration: Duration, value: object) -> _Request[datetime]:
        duration_ms = milliseconds(duration, "the duration of a hold")
        if duration_ms > _MAX_HOLD_MS:
            raise InvalidRequestError("the duration of a hold must be at most 7 days")
        return self._request("hold", value, {"durationMs": duration_ms}, lambda body: parse_time(body["heldUntil"]))

    def _request[T](self, action: str, value: object, given: api.Row, read: Callable[[api.Row], T]) -> _Request[T]:
        """Check and encode in the caller's thread, and return a request for the client's thread."""
        fields = {"app": self._app.name, "name": self.name, **given}
        if value is not _ALL_VALUES:
            fields["value"] = encode_value(value, "the value")
        body = dumps(fields)

        async def request(client: AsyncClient) -> T:
            response = await api.post(client, f"tasks/limits/{action}", body, self._app._send_timeout, _UNSUPPORTED)
            return response.read(read)

        return request
