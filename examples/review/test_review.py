"""Tests the document service in simulated time, without a broker. Run it with `pytest`."""

from collections.abc import Iterator
from unittest.mock import patch

import pytest
from review import Review, app, ocr, review

from waggle.tasks import JobFailedError
from waggle.testing import TaskHarness

HOUR = 3600


@pytest.fixture(autouse=True)
def harness() -> Iterator[TaskHarness]:
    with TaskHarness(app) as harness:
        yield harness


def test_a_review_takes_comments_until_its_verdict(harness: TaskHarness, capsys: pytest.CaptureFixture[str]) -> None:
    review.options(unique="doc-7").submit(7, 2)
    harness.run(HOUR)

    handle = review.find("doc-7")
    assert handle is not None
    handle.send("comment", "page 1 is upside down")
    harness.run(HOUR)
    handle.send("verdict", "approved")

    pages = ["page 0 of document 7", "page 1 of document 7"]
    assert handle.result() == Review("approved", pages, ["page 1 is upside down"])
    assert capsys.readouterr().out == "please review document 7\n"
    assert review.find("doc-7") is None


def test_comments_do_not_extend_the_24_hours(harness: TaskHarness, capsys: pytest.CaptureFixture[str]) -> None:
    handle = review.submit(7, 2)
    harness.run(23 * HOUR)
    handle.send("comment", "still reading")

    with pytest.raises(JobFailedError, match="SignalTimeout"):
        handle.result(timeout=HOUR + 1)
    assert "refunded charge-7" in capsys.readouterr().out


def test_a_cancelled_review_is_refunded(harness: TaskHarness, capsys: pytest.CaptureFixture[str]) -> None:
    handle = review.submit(7, 2)
    harness.run(HOUR)
    handle.cancel()

    assert handle.wait().state == "cancelled"
    assert "refunded charge-7" in capsys.readouterr().out


def test_an_unreadable_page_is_refunded(harness: TaskHarness, capsys: pytest.CaptureFixture[str]) -> None:
    harness.stub(ocr, lambda doc, page: 1 / 0)

    assert review.submit(7, 2).wait().state == "dead_lettered"
    assert capsys.readouterr().out == "refunded charge-7\n"


def test_the_charge_is_retried_within_one_attempt() -> None:
    with patch("review.pay", side_effect=[ConnectionError, ConnectionError, "charge-7"]):
        handle = review.submit(7, 2)
        handle.send("verdict", "approved")

        assert [attempt.outcome for attempt in handle.wait().attempts] == ["completed"]
