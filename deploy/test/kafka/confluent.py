"""The driver for confluent-kafka. README.md describes its commands."""

import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer

topic = os.environ["TOPIC"]
config = {"bootstrap.servers": os.environ["BROKERS"]}
if os.environ.get("PASSWORD"):
    config |= {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "test",
        "sasl.password": os.environ["PASSWORD"],
    }


def delivered(error, _):
    if error:
        raise KafkaException(error)


def produce():
    options = {"enable.idempotence": True, "compression.codec": os.environ["CODEC"], "partitioner": "murmur2_random"}
    producer = Producer(config | options)
    for line in sys.stdin.buffer:
        key, value = line.split()
        producer.produce(topic, key=key, value=value, on_delivery=delivered)
    producer.flush()


def consume():
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    options = {
        "group.id": os.environ["GROUP"],
        "auto.offset.reset": "earliest",
        "auto.commit.interval.ms": 200,
        "heartbeat.interval.ms": 500,
        "check.crcs": True,
        "partition.assignment.strategy": "cooperative-sticky",
    }
    consumer = Consumer(config | options)
    consumer.subscribe([topic])

    while not stopped.is_set():
        record = consumer.poll(0.2)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        print(record.partition(), record.offset(), record.key().decode(), record.value().decode(), flush=True)
    consumer.close()


def transact():
    records = [line.split() for line in sys.stdin.buffer]
    producer = Producer(config | {"transactional.id": topic})
    producer.init_transactions()

    for end in (producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        for key, value in records:
            producer.produce(topic, key=key, value=value, on_delivery=delivered)
        producer.flush()
        end()


{"produce": produce, "consume": consume, "transact": transact}[sys.argv[1]]()
