"""Describes a cluster of three brokers, and a topic whose replicas include placeholders."""

import os

from confluent_kafka import TopicCollection
from confluent_kafka.admin import AdminClient, NewTopic

topic = os.environ["TOPIC"]
admin = AdminClient({"bootstrap.servers": os.environ["BROKERS"]})

cluster = admin.describe_cluster().result()
assert cluster.cluster_id == admin.list_topics().cluster_id, cluster.cluster_id
assert len({node.id for node in cluster.nodes if node.id < 2**24}) == 3

admin.create_topics([NewTopic(topic, 1, 5)])[topic].result()
described = admin.describe_topics(TopicCollection([topic]))[topic].result()
assert len(described.partitions[0].replicas) == 5
