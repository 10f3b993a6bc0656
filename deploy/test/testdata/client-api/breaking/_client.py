from dataclasses import dataclass
from typing import NotRequired, Protocol, Required, TypedDict, Unpack


class CallOptions(TypedDict, total=False):
    renamed: float


class SendOptions(CallOptions, total=False):
    key: Required[str]


class QueueOptions(TypedDict, total=False):
    retry_limit: Required[int]


class Ackable(Protocol):
    id: str
    group: str


class Failure(Exception): ...


@dataclass
class Job:
    id: str


class Base:
    def run(self, until=None): ...


class AsyncClient(Base): ...


class Client(Base):
    def __init__(self, url, *, token, timeout=30):
        pass

    def send(self, data, **options: Unpack[SendOptions]): ...
    def run(self, until, signal): ...
    def _retry(self): ...
