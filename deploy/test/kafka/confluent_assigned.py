"""Prints the values of partition 0, without joining a group."""

import os

from confluent_kafka import Consumer, TopicPartition

consumer = Consumer(
    {
        "bootstrap.servers": os.environ["BROKERS"],
        "group.id": os.environ["GROUP"],
        "enable.auto.commit": False,
    }
)
consumer.assign([TopicPartition(os.environ["TOPIC"], 0, 0)])

while True:
    record = consumer.poll()
    assert not record.error(), record.error()
    print(record.value().decode(), flush=True)
