"""A document service that undoes, listens and survives deploys. Run it with `python -m waggle.tasks review:app`."""

import itertools
from dataclasses import dataclass
from datetime import timedelta

from waggle.tasks import App, current_job

app = App("docs")


@dataclass
class Review:
    """What became of a document."""

    verdict: str
    pages: list[str]
    comments: list[str]


def pay(doc: int, idempotency_key: str) -> str:
    """Charge the customer. A step can run twice, so a payment provider needs the key."""
    return f"charge-{doc}"


def refund(charge: str) -> None:
    print("refunded", charge)


def notify_reviewers(doc: int) -> None:
    print("please review document", doc)


@app.task
def ocr(doc: int, page: int) -> str:
    return f"page {page} of document {doc}"


@app.task
def review(doc: int, page_count: int) -> Review:
    """Without a verdict in 24 hours, the job fails. That refunds the charge, as a cancellation does."""
    job = current_job()
    job.step("charge", lambda: pay(doc, job.idempotency_key), retries=3, undo=refund)
    pages = job.run("pages", app.flow(ocr.job(doc, page) for page in range(page_count)))

    if job.patched("notifications"):  # A deploy added this. Reviews that were already open skip it.
        job.step("notify", lambda: notify_reviewers(doc))

    deadline = job.now("opened") + timedelta(hours=24)
    comments: list[str] = []
    for number in itertools.count():
        message = job.receive(f"event-{number}", "comment", "verdict", until=deadline, type=str)
        if message.topic == "verdict":
            break
        comments.append(message.value)
    return Review(message.value, pages, comments)
