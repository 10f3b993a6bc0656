"""Tests the checkout in simulated time, without a broker. Run it with `pytest`."""

import pytest
from checkout import app, checkout, ship

from waggle.tasks import JobFailedError
from waggle.testing import TaskHarness


def test_a_paid_order_ships_after_two_weeks() -> None:
    with TaskHarness(app) as harness:
        handle = checkout.submit(1234)
        harness.run(60)
        assert handle.status().state == "suspended"

        app.signal("paid:1234", {"ok": True})
        harness.run(13 * 86400)
        assert harness.sent(ship) == []
        assert handle.result() == "shipped order 1234 (charge-1234)"


def test_an_unpaid_order_fails_after_an_hour() -> None:
    with TaskHarness(app), pytest.raises(JobFailedError, match="SignalTimeout"):
        checkout.submit(1234).result(timeout=3600)
