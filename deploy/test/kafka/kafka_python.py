"""The driver for kafka-python. README.md describes its commands. Version 2.0 has no idempotence or transactions."""

import os
import signal
import sys
import threading

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import CommitFailedError

topic = os.environ["TOPIC"]
config = {"bootstrap_servers": os.environ["BROKERS"].split(",")}
if os.environ.get("PASSWORD"):
    config.update(
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="PLAIN",
        sasl_plain_username="test",
        sasl_plain_password=os.environ["PASSWORD"],
    )


def produce():
    codec = os.environ["CODEC"]
    producer = KafkaProducer(**config, acks="all", linger_ms=20, compression_type=None if codec == "none" else codec)
    sent = []
    for line in sys.stdin.buffer:
        key, value = line.split()
        sent.append(producer.send(topic, key=key, value=value))

    for result in sent:
        result.get()
    producer.close()


def consume():
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer = KafkaConsumer(
        topic,
        **config,
        group_id=os.environ["GROUP"],
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        heartbeat_interval_ms=500,
    )

    while not stopped.is_set():
        batches = consumer.poll(timeout_ms=200)
        for records in batches.values():
            for record in records:
                print(record.partition, record.offset, record.key.decode(), record.value.decode(), flush=True)
        try:
            if batches:
                consumer.commit()
        except CommitFailedError as error:  # the member was evicted, and the next poll rejoins
            print(error, file=sys.stderr)
    consumer.close()


{"produce": produce, "consume": consume}[sys.argv[1]]()
