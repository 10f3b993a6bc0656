"""Threads of the operating system, also where gevent has replaced `threading` with greenlets.

The client's event loop must not be a greenlet. asyncio would report it as running in every other greenlet, where Django
then refuses all queries, and a handler that computes would stop the renewals. The application's functions do run in
greenlets, because its sockets and locks belong to the gevent hub of its thread.
"""

import _queue
import contextlib
import importlib
import importlib.util
import os
import queue
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

type Action = Callable[[], object]

SIGNAL_CHECK_INTERVAL = 0.2
"""The seconds after which a waiting main thread wakes to handle signals that the system gave to another thread."""


def unpatched(module: str, name: str) -> Any:
    """Return a member of the standard library as it is without gevent."""
    gevent = _gevent()
    if gevent is None:
        return getattr(importlib.import_module(module), name)
    return gevent.monkey.get_original(module, name)


def has_greenlets() -> bool:
    """Report whether gevent has replaced `threading`."""
    return _gevent() is not None


def new_queue() -> queue.SimpleQueue[Any]:
    """Return a queue for what `threading` starts. gevent may have replaced only `queue`, as grequests has it do."""
    if has_greenlets():
        return queue.SimpleQueue()
    return _queue.SimpleQueue()


@cache
def subprocess_module() -> Any:
    """Return a `subprocess` that works in what `threading` starts. gevent's works only in the main thread."""
    if has_greenlets() or subprocess.Popen.__module__ != "gevent.subprocess":
        return subprocess

    # The original Popen is no use, because gevent also removes what it needs from its module.
    spec: Any = importlib.util.find_spec("subprocess")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)

    # gevent's `close` leaves the work to a hub, which such a thread does not run.
    originals = {name: sys.modules["gevent.monkey"].get_original("os", name) for name in ("close", "waitpid")}
    vars(module)["os"] = SimpleNamespace(**vars(os) | originals)
    return module


def start_thread(action: Action, name: str) -> threading.Thread | None:
    """Start a daemon thread, and return it if it can be joined. Raises RuntimeError if Python refuses."""
    gevent = _gevent()
    if gevent is None:
        thread = threading.Thread(target=action, name=name, daemon=True)
        thread.start()
        return thread

    def run() -> None:
        try:
            action()
        finally:
            gevent.get_hub().destroy(destroy_loop=True)

    unpatched("_thread", "start_new_thread")(run, ())
    return None


class Application:
    """Lets the client's threads act for the thread that creates this object."""

    def __init__(self) -> None:
        self._gevent = _gevent()
        self._hub = None if self._gevent is None else self._gevent.get_hub()

    def start_thread(self, action: Action, name: str) -> None:
        """Run a function of the application in what it takes for a thread. Raises RuntimeError if Python refuses."""
        if self._hub is None:
            start_thread(action, name)
        else:
            self._hub.loop.run_callback_threadsafe(self._gevent.spawn, action)

    def notify(self, function: Callable[..., object], *arguments: object) -> None:
        """Call a function that wakes such a thread, such as the `set` of an event."""
        if self._hub is None:
            function(*arguments)
        else:
            self._hub.loop.run_callback_threadsafe(self._gevent.spawn, function, *arguments)


@contextlib.contextmanager
def wakeup() -> Iterator[tuple[Callable[[float | None], object], Action]]:
    """Yield a function that blocks this thread or greenlet up to a limit, and one with which any thread ends that."""
    gevent = _gevent()
    if gevent is None:
        lock = threading.Lock()
        lock.acquire()
        yield partial(_sleep, lock.acquire), lock.release
        return

    event = importlib.import_module("gevent.event").Event()
    loop = gevent.get_hub().loop
    with loop.async_() as watcher:
        watcher.start(event.set)  # Without an active watcher, gevent takes the wait for a deadlock.
        yield event.wait, lambda: loop.run_callback_threadsafe(event.set)


def _sleep(acquire: Callable[..., bool], limit: float | None) -> None:
    if limit is not None:
        acquire(timeout=limit)
        return

    is_main = threading.get_ident() == threading.main_thread().ident
    timeout = SIGNAL_CHECK_INTERVAL if is_main else -1
    while not acquire(timeout=timeout):
        pass


def _gevent() -> Any:
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return None
    return sys.modules["gevent"]


new_lock = unpatched("_thread", "allocate_lock")
"""Returns a lock that blocks its thread, also under gevent."""
