"""What the worker checks and stores in its consumer group, apart from popping."""

import asyncio
import logging

from ..errors import ConflictError, FilterConflictError, UnavailableError, UnsupportedError, WaggleError
from .api import Api, describe, is_permanent
from .filters import Filter
from .options import Options, retry_delay

FILTER_CHECK_INTERVAL = 5.0
# Takes the place of the interval if a pop shows a change.
_FILTER_CHECK_GAP = 1.0

_REMEDY = "unless a deploy is changing the filter, use one group for each filter, or give all workers the same one"
_CONFLICT = (
    "filter conflict: the group's filter applies to all its workers, so jobs are skipped or reach the wrong handler; "
    f"{_REMEDY} (own: %s, others: %s, applied: %s)"
)
_REPLACED = (
    "replaced the group's filter, which conflicts with any worker that still uses it; "
    f"{_REMEDY} (own: %s, previous: %s)"
)


async def prepare(api: Api, options: Options) -> None:
    """Do what must precede the first pop. Raise only for a refusal that cannot pass."""
    if options.task_digests is None:  # tasks are routed by name, and have no filter
        await _declare_filter(api, options)


async def keep_filter(api: Api, options: Options) -> None:
    """Restore a lost filter, and log conflicts. Send nothing while neither the worker nor its group has a filter."""
    logged: set[Filter] = set()
    while True:
        api.filter_changed.clear()
        if not Filter.of(options) and not api.filter_version:
            await api.filter_changed.wait()
            continue

        try:
            logged = await _check_filter(api, options, logged)
        except Exception as error:
            options.log(logging.WARNING, "checking the filter failed; retrying: %s", describe(error))
        await _wait_for_next_check(api)


async def _wait_for_next_check(api: Api) -> None:
    due = asyncio.get_running_loop().call_later(FILTER_CHECK_INTERVAL, api.filter_changed.set)
    try:
        await asyncio.sleep(min(_FILTER_CHECK_GAP, FILTER_CHECK_INTERVAL))
        await api.filter_changed.wait()
    finally:
        due.cancel()


async def _check_filter(api: Api, options: Options, logged: set[Filter]) -> set[Filter]:
    """Return the filters that conflict with the worker's, and log them if they differ from `logged`."""
    own = Filter.of(options)
    stored, others = await api.announce_filter()

    # A pop creates a deleted group again, without its settings. A different filter stays, because a newer version of
    # the application may have set it.
    if own and not stored:
        options.log(logging.WARNING, "the group has lost its filter and receives all jobs; setting it again")
        await api.store_filter()
        return logged

    # A worker without a filter accepts the group's, unless another worker expects it.
    if own:
        others.add(stored)
    others.discard(own)
    if others and others != logged:
        options.log(logging.WARNING, _CONFLICT, own, "; ".join(sorted(map(str, others))), stored)
    return others


async def _join(api: Api, options: Options) -> None:
    """Leave most failures of a worker without a filter to its pops, which meet them too."""
    if Filter.of(options) or options.replace_filter:
        if not await api.join():
            await _replace_filter(api, options)
        return

    try:
        await api.join()
    except FilterConflictError, UnavailableError, UnsupportedError:
        raise
    except WaggleError:
        return


async def _replace_filter(api: Api, options: Options) -> None:
    """Store the filter through a broker that cannot refuse a conflict. Warn if the group had another."""
    try:
        previous = await api.stored_filter()
    except WaggleError:  # the group may be new, and the next request reports other failures
        previous = Filter()
    await api.store_filter()

    own = Filter.of(options)
    if previous and previous != own:
        options.log(logging.WARNING, _REPLACED, own, previous)


async def _declare_filter(api: Api, options: Options) -> None:
    failures = 0
    while True:
        try:
            return await _join(api, options)
        except Exception as error:
            if is_permanent(error) or isinstance(error, ConflictError):
                raise
            options.log(logging.WARNING, "joining the group failed; retrying: %s", describe(error))

        failures += 1
        await asyncio.sleep(retry_delay(failures, longest=5))
