"""The shop's tasks. The Python worker runs `charge`, and the worker in worker.mts runs the others."""

from waggle.tasks import App, Limit, current_job

import payments

app = App("shop")


@app.task(retries=0)
def charge(order: int, customer: str, cents: int) -> str:
    """Take the payment for an order. A failed charge waits as a dead letter, until an operator replays it."""
    # Every delivery and replay of this job has the same key, so the provider takes the money once.
    payment = payments.charge(order, cents, idempotency_key=current_job().idempotency_key)

    send_receipt.submit(order, customer)  # inherits this job's tags
    return f"payment {payment}"


@app.external_task
def send_receipt(order: int, customer: str) -> None:
    """Email the receipt for an order."""
    raise NotImplementedError


@app.external_task(limit=Limit(concurrency=2, by="customer"))
def sync_crm(order: int, customer: str) -> None:
    """Copy an order to the CRM. The worker sets the limit; repeating it here lets the sender spread the customers."""
    raise NotImplementedError
