"""Sends a number to six partitions, consumes it, prints it, and goes on with the next.

It fails on a lost, repeated or reordered record, and on a rebalance. Each round refreshes the metadata.
"""

import itertools
import os
import time

from confluent_kafka import Consumer, Producer

topic = os.environ["TOPIC"]
config = {
    "bootstrap.servers": os.environ["BROKERS"],
    "topic.metadata.refresh.interval.ms": 200,
    "metadata.max.age.ms": 900000,
    "reconnect.backoff.max.ms": 500,
}
producer = Producer(config | {"enable.idempotence": True})
consumer = Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200})
assignments = []
consumer.subscribe([topic], on_assign=lambda _, partitions: assignments.append(partitions))

for number in itertools.count():
    pending = set(range(6))
    for partition in pending:
        producer.produce(topic, value=str(number), partition=partition)
    producer.flush()

    while pending:
        record = consumer.poll()
        assert not record.error(), record.error()
        assert int(record.value()) == record.offset() == number, (record.value(), record.offset(), number)
        pending.remove(record.partition())

    assert len(assignments) == 1, assignments
    print(number, flush=True)
    time.sleep(0.2)
