from dataclasses import dataclass
from typing import NotRequired, Protocol, Required, TypedDict, Unpack


class CallOptions(TypedDict):
    timeout: NotRequired[float]


class SendOptions(CallOptions, total=False):
    key: str
    added: str


class QueueOptions(TypedDict, total=False):
    paused: bool
    retry_limit: int


class Ackable(Protocol):
    id: str


class Failure(Exception): ...


@dataclass
class Job:
    id: str
    attempt: int = 1
    added: int = 0


class Base:
    def run(self, until=None): ...


class AsyncClient(Base): ...


class Client(Base):
    def __init__(self, url, *, token=None, timeout=60, added=None):
        self.url = url.strip()

    def send(self, data, **options: Unpack[SendOptions]): ...
    def close(self): ...
    def added(self, name): ...
