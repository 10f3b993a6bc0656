"""The records that `rules` keeps, the events that it takes and the actions that it returns."""

import enum
import math
from dataclasses import dataclass, field

from .listing import Listing, Member

NEVER = math.inf
LONG_AGO = -math.inf


@dataclass(frozen=True, slots=True)
class Address:
    """Where the requests of a route go."""

    url: str
    """The base URL, without credentials."""
    name: str
    """What responses, errors and logs call the route. It has no secret."""
    scheme: str
    host: str
    port: int
    has_path: bool = False
    basic_credentials: str = field(default="", repr=False)
    ip: str = ""
    """The address to connect to instead of looking `host` up."""
    is_secret: bool = False
    """Whether `url` may be the beginning of a password."""

    @property
    def authority(self) -> str:
        """The value of the header Host."""
        return self.url.split("/", 3)[2]

    @property
    def prefix(self) -> str:
        """The path of the base URL."""
        return self.url[len(self.scheme) + len("://") + len(self.authority) :] if self.has_path else ""


class Kind(enum.IntEnum):
    """Where a route comes from."""

    CONFIGURED = enum.auto()
    RESOLVED = enum.auto()
    LEARNED = enum.auto()


class State(enum.Enum):
    """Whether a route gets requests."""

    UNPROVEN = enum.auto()
    """It gets none, and causes no log line. A probe brings it up."""
    UP = enum.auto()
    """It gets requests until one fails, or a check or a probe takes it down."""
    DOWN = enum.auto()
    """It is only a last resort. A probe brings it up."""


@dataclass(slots=True)
class Check:
    """A running check for silence. Any response on its route ends it."""

    began: float
    repeated_at: float = NEVER
    """When the probe was repeated, and other routes were probed."""
    verdict_at: float = NEVER
    """When the route is down. It is set once another route has answered."""
    seen_at: float = 0.0
    """When the time until the verdict was last counted."""


@dataclass(eq=False, slots=True, weakref_slot=True)
class Route:
    """One way to a broker. Only `rules` changes it."""

    kind: Kind
    address: Address
    origin: Address
    """The configured URL that it was resolved or learned from."""
    position: int
    """Its place among the routes for requests without an affinity."""
    state: State = State.UNPROVEN
    advertised: str = ""
    """The URL that its broker advertises, if that is known."""
    is_direct: bool = False
    is_dropped: bool = False

    down_at: float = LONG_AGO
    reason: str = ""
    """Why it is down."""
    is_responding: bool = False
    """Whether it responded last time, although it is down."""
    is_only_unready: bool = False
    """Whether it is down without a failed request."""
    rests_until: float = LONG_AGO
    """No probe brings it up before this time, because its failure was a response."""
    is_reported: bool = False
    """Whether the log says that it is unavailable."""

    responded_at: float = LONG_AGO
    may_be_old: bool = False
    """Set while its last response lacked Waggle-Brokers. Such a broker may be too old to tell outcomes."""
    waiting: int = 0
    """The number of requests that wait for its response."""
    quiet_since: float = 0.0
    """The later of its last response and the moment at which requests began to wait."""
    check: Check | None = None

    probes: int = 0
    """The number of probes in flight."""
    probe_at: float = NEVER
    probe_delay: float = 0.0
    lookup_at: float = NEVER

    version: str | None = None
    """Its last value of Waggle-Brokers."""
    wants_list: bool = False
    list_from: float = LONG_AGO
    """The earliest time at which it may be asked for the list."""
    asked_at: float = LONG_AGO
    unlisted_since: float = NEVER

    member: Member | None = None
    """The entry of a learned route in the last list that had it."""
    challenge: str = ""
    """The challenge of that list."""
    receiver: str = ""
    """The ID of the broker that has proved itself on a learned route."""
    proven_until: float = LONG_AGO

    @property
    def identity(self) -> str:
        """A text that is equal for all routes that are known to lead to one broker."""
        return self.advertised or self.address.url + self.address.ip

    def private_headers(self, token: str) -> dict[str, str]:
        """Return the headers that authorize a request, and keep other brokers from applying it."""
        headers = {}
        if token:
            headers["authorization"] = f"Bearer {token}"
        elif self.address.basic_credentials:
            headers["authorization"] = f"Basic {self.address.basic_credentials}"

        if self.receiver:
            headers["waggle-peer-receiver"] = self.receiver
        return headers


@dataclass(frozen=True, slots=True)
class Knowledge:
    """The last list that a client has taken. Another process can start from it."""

    origin: str
    """The configured URL that led to it."""
    listing: Listing


@dataclass(frozen=True, slots=True)
class Answer:
    """The response to a probe or a request for the list. The fields are its status and its headers."""

    status: int = 200
    version: str | None = None
    receiver: str | None = None
    is_unready: bool = False
    proof: str | None = None
    broker: str | None = None


@dataclass(frozen=True, slots=True)
class Probe:
    """Send a probe, and pass the result to `Routes.probed`."""

    route: Route
    began: float
    challenge: str
    proof: str
    """The proof that belongs to the challenge."""


@dataclass(frozen=True, slots=True)
class ListRequest:
    """Ask for the list of brokers, and pass the result to `Routes.listed`."""

    route: Route


@dataclass(frozen=True, slots=True)
class Lookup:
    """Look the route's host up, and pass its addresses to `Routes.resolved`."""

    route: Route


@dataclass(frozen=True, slots=True)
class Leave:
    """Have the requests that wait on a silent route move on."""

    route: Route


@dataclass(frozen=True, slots=True)
class Log:
    """Log a warning."""

    text: str


type Action = Probe | ListRequest | Lookup | Leave | Log
