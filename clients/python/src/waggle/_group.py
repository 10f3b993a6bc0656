"""The settings of a consumer group on one queue."""

from collections.abc import Sequence
from typing import Literal, TypedDict, cast

from ._json import camel_case, dumps
from ._known import check_known
from ._message import check_name
from ._refusal import broker_too_old
from ._transport import Transport, path_segment
from .errors import WaggleError

QUEUE_MODE = "__QUEUE_MODE__"


class GroupSettings(TypedDict, total=False):
    """The broker's group settings, in snake_case. None restores the default."""

    delivery: Literal["key", "message", "partition"]
    """What stays in order. It must match the group's workers. The last five settings need "key" or "message"."""
    paused: bool | None
    """Whether the group receives nothing. Default false."""
    rate_per_second: float | None
    """Limits the deliveries over all workers. Default 0, for no limit."""
    topics: Sequence[str] | None
    """Patterns of which the `waggle-topic` header must match one. The default is none."""
    filter: str | None
    """An expression that a message must satisfy. The default is none."""
    max_in_flight: int | None
    """Limits the leased jobs over all workers. Default 0, for no limit."""
    max_in_flight_per_partition: int | None
    """Limits the leased jobs of each partition. Default 0, for no limit."""
    max_open: int | None
    """Limits the jobs that are leased or wait for a retry or their key. Default 150,000, and at most 5,000,000."""
    fair: bool | None
    """Splits each pop evenly over the partitions with work. Default false."""
    history_seconds: int | None
    """How long results, progress and attempts are kept, up to 30 days. Default 0, which keeps none."""


def group_name(group: str | None) -> str:
    """Return the name that brokers use. No name means queue mode, as for a worker."""
    return QUEUE_MODE if group is None or group == "" else check_name(group, "group")


def group_path(queue: str, group: str) -> str:
    """Return the URL path of a group on a queue."""
    return f"/api/v1/consumer-groups/{path_segment(group)}/queues/{path_segment(queue)}"


class GroupChange:
    """An encoded change of some settings."""

    def __init__(self, queue: str, group: str | None, skip_existing: bool, settings: GroupSettings) -> None:
        check_known(settings, GroupSettings)

        fields = {camel_case(name): value for name, value in settings.items()}
        # With "auto", the group's first worker chooses. Brokers up to 0.7.0 take it for "all".
        self._body = dumps({"subscriptionMode": "new" if skip_existing else "auto", **fields})
        self._queue = queue
        self._path = group_path(queue, group_name(group))
        self._enabled = {name for name, value in settings.items() if value}

    async def apply(self, transport: Transport) -> GroupSettings:
        """Store the change and return all settings."""
        try:
            response = await transport.request(
                "PUT", self._path, body=self._body, affinity=self._queue, repeatable=True, limited=True
            )
        except WaggleError as error:
            if error.status == 405:
                raise broker_too_old("it has no group settings") from None
            raise

        stored = response.read(_read_settings)
        ignored = self._enabled - stored.keys()
        if ignored:
            raise broker_too_old(f"it ignored the settings {sorted(ignored)}, and applied only the others")
        return stored


def _read_settings(fields: dict[str, object]) -> GroupSettings:
    names = {camel_case(name): name for name in GroupSettings.__annotations__}
    return cast(GroupSettings, {names[name]: value for name, value in fields.items() if name in names})
