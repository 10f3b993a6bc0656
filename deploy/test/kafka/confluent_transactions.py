"""Scenarios for librdkafka's transactional producer. Each leaves one record, "committed", in TOPIC's only partition."""

import os
import sys

from confluent_kafka import OFFSET_INVALID, Consumer, KafkaError, KafkaException, Producer, TopicPartition

topic = os.environ["TOPIC"]
config = {"bootstrap.servers": os.environ["BROKERS"]}
consumer = Consumer(config | {"group.id": os.environ["GROUP"], "enable.auto.commit": False})


def new_producer():
    producer = Producer(config | {"transactional.id": topic})
    producer.init_transactions()
    return producer


def begin(producer, value):
    """Opens a transaction with one acknowledged record."""
    errors = []
    producer.begin_transaction()
    producer.produce(topic, value=value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None], errors


def join():
    """Joins the group and returns the member's metadata."""
    consumer.subscribe([topic])
    while not consumer.assignment():
        consumer.poll(0.1)
    return consumer.consumer_group_metadata()


def committed_offset(timeout=30):
    return consumer.committed([TopicPartition(topic, 0)], timeout)[0].offset


def error_of(call):
    try:
        call()
    except KafkaException as exception:
        return exception.args[0]
    raise AssertionError("the call succeeded")


def commit():
    producer = new_producer()
    begin(producer, "committed")
    assert consumer.get_watermark_offsets(TopicPartition(topic, 0), 30) == (0, 0)
    producer.commit_transaction()


def abort():
    producer = new_producer()
    begin(producer, "aborted")
    producer.abort_transaction()

    begin(producer, "committed")
    producer.commit_transaction()


def offsets():
    member = join()
    producer = new_producer()
    begin(producer, "aborted")
    producer.send_offsets_to_transaction([TopicPartition(topic, 0, 7)], member)
    producer.abort_transaction()
    assert committed_offset() == OFFSET_INVALID

    # While an offset is pending, librdkafka retries the request for it.
    begin(producer, "committed")
    producer.send_offsets_to_transaction([TopicPartition(topic, 0, 1)], member)
    error = error_of(lambda: committed_offset(timeout=1))
    assert error.code() == KafkaError._TIMED_OUT, error

    producer.commit_transaction()
    assert committed_offset() == 1


def stale_member():
    stale = join()
    consumer.unsubscribe()
    while consumer.assignment():
        consumer.poll(0.1)
    join()

    producer = new_producer()
    begin(producer, "aborted")
    error = error_of(lambda: producer.send_offsets_to_transaction([TopicPartition(topic, 0, 7)], stale))
    assert error.code() in (KafkaError.UNKNOWN_MEMBER_ID, KafkaError.ILLEGAL_GENERATION), error
    assert error.txn_requires_abort()
    producer.abort_transaction()

    begin(producer, "committed")
    producer.commit_transaction()
    assert committed_offset() == OFFSET_INVALID


def fencing():
    zombie = new_producer()
    begin(zombie, "fenced")
    successor = new_producer()
    begin(successor, "committed")

    error = error_of(zombie.commit_transaction)
    assert error.code() == KafkaError._FENCED, error
    assert error.fatal()
    successor.commit_transaction()


scenarios = {scenario.__name__: scenario for scenario in (commit, abort, offsets, stale_member, fencing)}
scenarios[sys.argv[1]]()
consumer.close()
