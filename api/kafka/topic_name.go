package kafka

import "waggle/api/kafka/topicname"

// maxTopicName is Kafka's limit, in bytes.
const maxTopicName = topicname.Max

// validTopic reports whether Kafka allows the name. Other queues are hidden from Kafka clients.
func validTopic(name string) bool { return topicname.Valid(name) }
