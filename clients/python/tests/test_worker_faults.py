"""Leases, timeouts, stops, outages and older brokers."""

import asyncio
import json
import threading
import time

import pytest
from worker_support import DEADLINE, ignore_cancellation, reply, succeed, until

from waggle import (
    ClosedError,
    DeliveryMismatchError,
    ForbiddenError,
    HandlerTimeoutError,
    LeaseLostError,
    RetryAfter,
    UnsupportedError,
    WaggleError,
)
from waggle._worker import slots


class Stalled:
    """A handler that waits for its cancellation."""

    def __init__(self):
        self.jobs = []

    async def __call__(self, job):
        self.jobs.append(job)
        await asyncio.Event().wait()

    async def cancel_reason(self):
        await until(lambda: self.jobs and self.jobs[0].cancelled.is_set())
        return self.jobs[0].cancel_reason


def refuse_renewal(request):
    return reply(200, {"leaseId": request.path.split("/")[-2], "success": False})


def extensions(rig):
    return sum(request.is_extension for request in rig.requests)


async def test_a_lease_is_renewed_while_its_handler_runs(rig):
    rig.push(1)
    attempts = []

    async def handle(job):
        attempts.append(job.attempt)
        await until(lambda: extensions(rig) >= 5)
        rig.worker.stop()

    await rig.run(handle, lease=2)

    assert attempts == [1]
    assert rig.open_messages() == []


async def test_a_refused_renewal_cancels_the_handler(rig):
    rig.push(1)
    rig.intercept = lambda request: refuse_renewal(request) if request.is_extension else None
    handler = Stalled()

    async with rig.working(handler, lease=2, stop_timeout=0):
        assert isinstance(await handler.cancel_reason(), LeaseLostError)
        assert extensions(rig) <= 1

    assert rig.acks("failed") == []


async def test_an_unconfirmed_renewal_cancels_the_handler(rig):
    rig.push(1)
    rig.intercept = lambda request: reply(200, {"success": True}) if request.is_extension else None
    handler = Stalled()

    async with rig.working(handler, lease=1, stop_timeout=0):
        assert isinstance(await handler.cancel_reason(), LeaseLostError)


async def test_no_job_starts_if_its_lease_is_lost_while_a_handler_holds_the_loop(rig):
    rig.push(1, 2, 3)
    rig.intercept = lambda request: refuse_renewal(request) if request.is_extension else None
    leases = []

    async def handle(job):
        leases.append(job.lease_id)
        if len(leases) == 1:
            job.cancelled.wait(DEADLINE)

    async with rig.working(handle, lease=1):
        await until(lambda: len(leases) >= 3)

    assert leases.count(leases[0]) == 1


async def test_a_lease_is_counted_from_its_request(rig):
    rig.push(1)
    late = []

    def delay_first_pop(request):
        response = rig.forward(request)
        if request.pop and not late:
            late.append(rig.open_messages()[0]["leaseId"])
            time.sleep(1)
        return response

    rig.intercept = delay_first_pop
    leases = []

    async def handle(job):
        leases.append(job.lease_id)

    async with rig.working(handle, lease=1):
        await until(lambda: leases)

    assert late[0] not in leases


async def test_a_handler_timeout_is_a_failure(rig):
    rig.push(1)
    handler = Stalled()

    async with rig.working(handler, handler_timeout=0.01, backoff=lambda attempt: 60):
        assert isinstance(await handler.cancel_reason(), HandlerTimeoutError)

    assert "handler_timeout" in rig.open_messages()[0]["lastError"]


async def test_an_abandoned_handler_keeps_its_key(rig, monkeypatch):
    monkeypatch.setattr(slots, "ABANDON_AFTER", 0.01)
    rig.push(1, key="k")
    release = asyncio.Event()
    attempts = []

    async def handle(job):
        attempts.append(job.attempt)
        await ignore_cancellation(release)

    async with rig.working(handle, handler_timeout=0.01, backoff=lambda attempt: 0):
        try:
            await until(lambda: len(rig.acks("retry")) >= 2 or len(attempts) > 1)
            assert attempts == [1]
        finally:
            release.set()
        await until(lambda: rig.acks("completed"))

    assert attempts == [1, 2]


async def test_an_abandoned_handler_keeps_its_slot(rig, monkeypatch):
    monkeypatch.setattr(slots, "ABANDON_AFTER", 0.01)
    rig.push(1, 2)
    release = asyncio.Event()
    seen = []

    async def handle(job):
        seen.append(job.data)
        await ignore_cancellation(release)

    async with rig.working(handle, concurrency=1, handler_timeout=0.01, backoff=lambda attempt: 60):
        await until(lambda: rig.acks("failed"))
        await asyncio.sleep(0.1)
        before = list(seen)
        release.set()
        await until(lambda: len(seen) == 2)

    assert before == [1]


@pytest.mark.parametrize("delivery", ["key", "message", "partition"])
async def test_a_stop_hands_back_unstarted_jobs_without_an_attempt(rig, prefetching, delivery):
    rig.push(0, 1, 2, key="k")

    async def handle(job):
        rig.worker.stop()
        await asyncio.sleep(0.01)

    await rig.run(handle, delivery=delivery, concurrency=1)

    assert rig.remaining(delivery) == [(1, 1), (2, 1)]


async def test_a_stop_waits_for_the_pop_in_flight(rig):
    rig.push(1)
    popped = threading.Event()
    respond = threading.Event()

    def hold_response(request):
        response = rig.forward(request)
        if request.pop:
            popped.set()
            respond.wait(DEADLINE)
        return response

    rig.intercept = hold_response
    async with rig.working(Stalled(), stop_timeout=0) as worker:
        await until(popped.is_set)
        worker.stop()
        await asyncio.sleep(0.05)
        respond.set()

    assert rig.remaining() == [(1, 1)]


async def test_cancelling_run_lets_handlers_finish(rig):
    rig.push(1)

    async def handle(job):
        rig.task.cancel()
        await asyncio.sleep(0.05)

    await rig.run(handle)

    assert rig.task.cancelled()
    assert rig.open_messages() == []


async def test_the_stop_timeout_cancels_handlers_and_hands_their_jobs_back(rig):
    rig.push(1)
    handler = Stalled()

    async with rig.working(handler, stop_timeout=0.01):
        await until(lambda: handler.jobs)

    assert isinstance(handler.jobs[0].cancel_reason, ClosedError)
    assert rig.remaining() == [(1, 1)]


async def test_a_stop_during_an_outage_ends_at_its_timeout(rig):
    rig.push(1)

    async def handle(job):
        rig.intercept = lambda request: reply(503, {})
        rig.worker.stop()

    await rig.run(handle, stop_timeout=0.05, lease=600)

    assert rig.acks("completed")


async def test_a_worker_that_was_stopped_does_not_start(rig):
    async with rig.working(succeed) as worker:
        worker.stop()

    assert rig.requests == []


@pytest.mark.parametrize(
    "response",
    [
        (502, "text/html", b"<html>"),
        (403, "text/html", b"<html>"),
        (501, "text/html", b"<html>"),
        (200, "text/html", b"<html>"),
        (200, "application/vnd.waggle.compact.v2", b"\x05"),
        reply(401, {"error": "Token has expired"}),
        reply(500, {"error": "pool", "reason": "database_unreachable"}),
    ],
)
async def test_pops_and_acks_outlast_a_failure(rig, response):
    rig.push(1)
    failed = set()

    def fail_once(request):
        kind = "ack" if request.acks else "pop" if request.pop else "probe"
        if kind not in failed:
            failed.add(kind)
            return response

    rig.intercept = fail_once
    async with rig.working(succeed):
        await until(lambda: len(rig.acks()) == 2 or rig.task.done())

    assert rig.open_messages() == []


async def test_a_url_that_is_not_a_broker_is_passed_over(rig):
    rig.push(1)
    rig.url = [f"{rig.url}/a", f"{rig.url}/b"]

    def serve_a_page_at_the_preferred_url(request):
        request.prefix, request.path = request.path[:2], request.path[2:]
        if request.prefix == rig.requests[0].prefix:
            return 200, "text/html", b"<html>"

    async def handle(job):
        rig.worker.stop()

    rig.intercept = serve_a_page_at_the_preferred_url
    await rig.run(handle)

    assert rig.open_messages() == []


async def test_an_ack_that_the_broker_could_not_process_is_retried(rig):
    rig.push(1)
    results = [reply(200, [{"success": False, "error": "pool", "reason": "contention"}])]
    rig.intercept = lambda request: results.pop() if request.acks and results else None

    async def handle(job):
        rig.worker.stop()

    await rig.run(handle)

    assert rig.open_messages() == []


async def test_an_ack_is_given_up_with_its_lease(rig, caplog):
    rig.push(1)

    async def handle(job):
        rig.intercept = lambda request: reply(503, {})

    async with rig.working(handle, lease=1):
        await until(lambda: "may be delivered again" in caplog.text)

    assert rig.acks("completed")


async def test_a_missing_role_is_raised(rig):
    rig.intercept = lambda request: reply(403, {"error": "Insufficient permissions"})

    with pytest.raises(ForbiddenError):
        await rig.run(succeed)


async def test_another_delivery_mode_is_raised(rig):
    rig.push(1)
    rig.remaining("partition")

    with pytest.raises(DeliveryMismatchError):
        await rig.run(succeed)


async def test_the_failure_of_a_pop_after_acks_is_raised(rig):
    rig.push(1)
    failure = {"status": 409, "error": "another mode", "code": "delivery_mismatch"}
    response = reply(200, {"results": [{"success": True}], "pop": None, "popError": failure})
    rig.intercept = lambda request: response if request.acks and request.pop else None

    with pytest.raises(DeliveryMismatchError):
        await rig.run(succeed, concurrency=1)


async def test_an_old_broker_is_refused_before_the_first_pop_even_after_an_outage(rig):
    responses = [reply(429, {}), reply(404, {"code": "no_such_route"})]
    rig.join = lambda: responses.pop(0)

    with pytest.raises(UnsupportedError, match="upgrade all brokers"):
        await rig.run(succeed)

    assert rig.requests == []


async def test_a_broker_without_filters_is_refused(rig):
    rig.intercept = lambda request: reply(200, {"delivery": "key"}) if request.method == "PUT" else None

    with pytest.raises(UnsupportedError, match="upgrade"):
        await rig.run(succeed, topics=["a"])


@pytest.mark.parametrize("accept", ["application/vnd.waggle.compact.v1", "application/json"])
async def test_a_lease_without_the_echo_is_handed_back(rig, accept):
    rig.push(1, 2)
    seen = []

    def act_as_old_broker(request):
        if request.pop:
            request.path = request.path.replace("&delivery=key", "").replace("&perKey=1", "")
            request.headers["accept"] = accept

    async def handle(job):
        seen.append(job)
        rig.worker.stop()

    rig.intercept = act_as_old_broker
    with pytest.raises(UnsupportedError, match="upgrade"):
        await rig.run(handle)

    assert seen == []
    assert rig.remaining("partition") == [(1, 1), (2, 1)]


@pytest.mark.parametrize("delivery", ["key", "partition"])
async def test_a_job_that_a_transaction_acks_is_not_acked_again(rig, prefetching, delivery):
    rig.push(0, 1, 2, key="k")
    seen = []

    async def handle(job):
        seen.append(job.data)
        await rig.client.transaction().ack(job).commit()
        if job.data == 1:
            raise ValueError("after the commit")
        if job.data == 2:
            rig.worker.stop()

    await rig.run(handle, delivery=delivery)

    assert seen == [0, 1, 2]
    assert rig.acks() == []
    assert rig.remaining(delivery) == []


async def test_an_ack_that_a_transaction_overtakes_is_no_failure(rig, caplog):
    rig.push(0, 1, 2)
    concluded = threading.Event()

    def hold_acks(request):
        if request.acks:
            concluded.wait(DEADLINE)

    async def handle(job):
        if job.data == 2:
            await rig.client.transaction().ack(job).commit()
            rig.worker.stop()
            asyncio.get_running_loop().call_later(0.01, concluded.set)

    rig.intercept = hold_acks
    await rig.run(handle, delivery="partition")

    assert len(rig.acks()) == 1
    assert caplog.text == ""


async def test_a_repeated_ack_settles_no_other_job_with_its_transaction_id(rig):
    rig.call("POST", "/api/v1/configure", {"queue": rig.queue, "options": {"dedupWindowSeconds": 0}})
    for n, transaction_id in enumerate("xabx"):
        rig.push(n, transactionId=transaction_id)
    done = []

    def apply_acks_twice(request):
        if request.acks:
            rig.call("POST", request.path, {"consumerGroup": "g", "acknowledgments": request.acks})

    async def handle(job):
        if job.data == 2 and job.attempt == 1:
            await until(rig.acks)
            raise RetryAfter(0)
        done.append(job.data)

    rig.intercept = apply_acks_twice
    async with rig.working(handle, delivery="partition"):
        await until(lambda: 3 in done)

    assert done == [0, 1, 2, 3]


async def test_a_second_transaction_cannot_ack_a_job(rig):
    rig.push(1, 2, key="k")
    errors = []

    async def handle(job):
        rig.worker.stop()
        for _ in range(2):
            try:
                await rig.client.transaction().ack(job).commit()
            except WaggleError as error:
                errors.append(str(error))

    await rig.run(handle, delivery="partition")

    assert errors == ["an earlier transaction has acknowledged this job; ack it only once"]


async def test_a_lease_that_a_transaction_ends_is_not_lost(rig):
    rig.push(1)
    refused = threading.Event()
    reasons = []

    def delay_commit_response(request):
        response = rig.forward(request)
        if request.is_extension and not json.loads(response[2])["success"]:
            refused.set()
        if request.path == "/api/v1/transaction":
            refused.wait(DEADLINE)
            time.sleep(0.1)
        return response

    async def handle(job):
        try:
            await rig.client.transaction().ack(job).commit()
            await asyncio.sleep(0.1)
        finally:
            reasons.append(job.cancel_reason)
            rig.worker.stop()

    rig.intercept = delay_commit_response
    await rig.run(handle, lease=2)

    assert reasons == [None]
