"""Runs one member of a group until a line arrives on standard input, and appends its events to a journal.

Usage: confluent_member.py JOURNAL NAME TOPIC|^PATTERN|=TOPIC SETTING=VALUE...
The last form assigns all partitions without joining.
"""

import os
import select
import sys

from confluent_kafka import Consumer, TopicPartition

path, name, topic, *settings = sys.argv[1:]
journal = os.open(path, os.O_WRONLY | os.O_APPEND)


def note(event):
    os.write(journal, f"{name} {event}\n".encode())


def listener(event):
    def callback(_, partitions):
        for partition in partitions:
            note(f"{event} {partition.partition}")

    return callback


consumer = Consumer(dict(setting.split("=", 1) for setting in settings))
if topic.startswith("="):
    topic = topic[1:]
    consumer.assign([TopicPartition(topic, number) for number in consumer.list_topics(topic).topics[topic].partitions])
else:
    consumer.subscribe([topic], on_assign=listener("assigned"), on_revoke=listener("revoked"), on_lost=listener("lost"))
while not select.select([sys.stdin], [], [], 0)[0]:
    message = consumer.poll(0.2)
    if message is None:
        continue
    if message.error():
        note(f"error {message.error()}")
    else:
        note(f"received {message.partition()} {message.offset()} {message.value().decode()}")
consumer.close()
