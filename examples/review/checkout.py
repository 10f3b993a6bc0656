"""A checkout that continues where it stopped. Run its worker with `python -m waggle.tasks checkout:app`."""

from waggle.tasks import App, current_job

app = App("shop")


def pay(order: int, idempotency_key: str) -> str:
    """Charge the card. A step can run twice, so a payment provider needs the key."""
    return f"charge-{order}"


@app.task
def ship(order: int, charge: str, paid: dict[str, bool]) -> str:
    return f"shipped order {order} ({charge})" if paid["ok"] else f"order {order} was declined"


@app.task
def checkout(order: int) -> str:
    job = current_job()
    charge = job.step("charge", lambda: pay(order, job.idempotency_key))
    paid = job.wait_for(f"paid:{order}", timeout=3600)  # The webhook calls app.signal("paid:1234", {"ok": True}).
    job.sleep("cooling-off", 14 * 86400)
    return job.run("ship", ship.job(order, charge, paid))
