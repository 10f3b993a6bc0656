import os
from typing import TypedDict

from waggle import Client, Job, Worker


class Email(TypedDict):
    to: str
    subject: str


def send_email(job: Job[Email]) -> None:
    print("sending", job.data["subject"], "to", job.data["to"])
    worker.stop()  # without this, the worker runs until SIGINT or SIGTERM


with Client(os.environ.get("WAGGLE_URL", "http://127.0.0.1:6632")) as client:
    client.queue("emails").send(Email(to="ana@example.com", subject="Welcome"), key="ana")

    worker = Worker(client, "emails", send_email, group="mailers", concurrency=50)
    worker.run()
