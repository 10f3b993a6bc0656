"""Places 40 orders for two customers, and waits for their jobs."""

from waggle.tasks import JobFailedError

from shop import charge, sync_crm


def main() -> None:
    """Submit the jobs, and print the handle of each charge that fails."""
    charges = {}
    syncs = []
    for order in range(1201, 1241):
        customer = "acme" if order % 2 else "globex"
        tags = {"order": str(order), "customer": customer}
        charges[order] = charge.options(tags=tags).submit(order, customer, cents=2500)
        syncs.append(sync_crm.options(tags=tags).submit(order, customer))

    for order, handle in charges.items():
        try:
            handle.result(timeout=60)
        except JobFailedError:
            print(f"the charge of order {order} has failed: {handle}")

    for sync in syncs:
        sync.result(timeout=60)
    print(f"{len(syncs)} orders are in the CRM")


if __name__ == "__main__":
    main()
