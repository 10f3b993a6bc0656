"""The worker command."""

import importlib
import logging
import os
import sys
from functools import partial
lazy import argparse

from ..errors import InvalidRequestError, WaggleError
from .app import App
lazy from .processes import ChildLimits, Loader, ProcessRunner
lazy from .reload import Supervisor, follow_supervisor
lazy from .sources import Sources
lazy from .worker import TaskWorker

_MAX_PROCESSES = 1024
_DEFAULT_CONCURRENCY = 16


def main() -> None:
    """Run `python -m waggle.tasks`."""
    parser = new_parser("waggle.tasks")
    parser.add_argument("app", metavar="MODULE:APP", help="the module and the variable of the app, such as shop:app")
    arguments = parser.parse_args()
    try:
        module_name, _ = _split_target(arguments.app)
    except InvalidRequestError as error:
        sys.exit(f"error: {error}")
    run(parser, arguments, partial(_import_app, arguments.app), module_name)


def new_parser(module: str) -> argparse.ArgumentParser:
    """Return a parser with the flags of a worker."""
    parser = argparse.ArgumentParser(
        prog=f"python -m {module}",
        description="Run tasks until SIGINT or SIGTERM. A second signal cancels the running jobs.",
        epilog="The connection comes from WAGGLE_URL, WAGGLE_TOKEN or WAGGLE_TOKEN_FILE, WAGGLE_TENANT and "
        "WAGGLE_NO_DISCOVERY.",
    )
    parser.add_argument(
        "--processes",
        type=int,
        metavar="N",
        # A container sees all CPUs of its host, and may lack the memory for that many children.
        default=min(max(os.cpu_count() or 1, 2), 8),
        help="child processes, each running one job at a time (default: one per CPU, from 2 to 8); "
        "0 runs handlers in this process, where a timeout cannot end blocking code",
    )
    parser.add_argument(
        "--concurrency",
        type=int,
        metavar="N",
        help=f"jobs at a time with --processes 0 (default: {_DEFAULT_CONCURRENCY})",
    )
    parser.add_argument(
        "--max-jobs-per-child",
        type=int,
        metavar="N",
        help="replace a child process after this many jobs (default: never)",
    )
    parser.add_argument(
        "--max-memory-per-child",
        type=int,
        metavar="MIB",
        help="replace a child process whose resident memory has reached this many MiB after a job (default: never)",
    )
    parser.add_argument(
        "--lease", type=int, metavar="SECONDS", default=30, help="how long a crashed worker's jobs wait (default: 30)"
    )
    parser.add_argument(
        "--stop-timeout",
        type=float,
        metavar="SECONDS",
        default=30,
        help="how long running jobs may continue after a signal (default: 30)",
    )
    parser.add_argument(
        "--reload",
        action="store_true",
        help="for development: restart when a Python file changes in the current folder, "
        "in PYTHONPATH or in the app's package",
    )
    return parser


def run(parser: argparse.ArgumentParser, arguments: argparse.Namespace, load: Loader, module_name: str) -> None:
    """Check the flags, and work until a signal. Exit with status 1 after a refusal. The module locates the app."""
    if not 0 <= arguments.processes <= _MAX_PROCESSES:
        parser.error(f"--processes must be from 0 to {_MAX_PROCESSES}")
    if arguments.processes and arguments.concurrency is not None:
        parser.error("a child process runs one job at a time; raise --processes, or add --processes 0")
    if arguments.processes and os.name != "posix":
        parser.error("child processes need a POSIX system; pass --processes 0")
    if arguments.reload and os.name != "posix":
        parser.error("--reload needs a POSIX system; remove it")
    _check_child_limit(parser, "--max-jobs-per-child", arguments.max_jobs_per_child, arguments.processes)
    _check_child_limit(parser, "--max-memory-per-child", arguments.max_memory_per_child, arguments.processes)

    try:
        if arguments.reload and not follow_supervisor():
            configure_logging()
            sys.exit(Supervisor(Sources(module_name)).run())
        _work(arguments, load)
    except WaggleError as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:  # before the worker has started
        sys.exit(130)


def configure_logging() -> None:
    """Log to standard error, unless the application has set up logging."""
    if not logging.getLogger("waggle").hasHandlers():
        logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s[%(process)d] %(message)s")


def _check_child_limit(parser: argparse.ArgumentParser, flag: str, limit: int | None, processes: int) -> None:
    if limit is None:
        return
    if limit < 1:
        parser.error(f"{flag} must be at least 1; omit it for no limit")
    if processes == 0:
        parser.error(f"{flag} needs child processes; remove it, or raise --processes")


def _work(arguments: argparse.Namespace, load: Loader) -> None:
    apps = load()
    configure_logging()

    concurrency = arguments.concurrency
    if concurrency is None:
        concurrency = arguments.processes or _DEFAULT_CONCURRENCY
    worker = TaskWorker(apps, concurrency, arguments.lease, arguments.stop_timeout, handle_signals=True)
    if arguments.processes == 0:
        worker.run()
        return

    limits = ChildLimits(arguments.max_jobs_per_child, arguments.max_memory_per_child)
    runner = ProcessRunner(load, arguments.processes, limits, worker._report_loss, worker.stop, worker._known)
    with worker._signals(), runner:
        worker._run_in(runner)


def _split_target(target: str) -> tuple[str, str]:
    module_name, _, variable = target.partition(":")
    if not module_name or module_name.startswith(".") or not variable:
        raise InvalidRequestError(f"{target!r} is not MODULE:APP; for `app` in shop.py, write shop:app")
    return module_name, variable


def _import_app(target: str) -> list[App]:
    module_name, variable = _split_target(target)
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        if not f"{module_name}.".startswith(f"{error.name}."):
            raise  # One of the module's own imports has failed, which the traceback shows.
        raise InvalidRequestError(
            f"there is no module {module_name!r}; start in its folder, or set PYTHONPATH"
        ) from None

    app = getattr(module, variable, None)
    if not isinstance(app, App):
        raise InvalidRequestError(f"{target} is not a waggle.tasks.App; name the variable that holds the app")
    return [app]
