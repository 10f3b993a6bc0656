// Package kafkanode gives advertised addresses their Kafka node IDs, and tells when the brokers may use them.
//
// IDs are below 2^24. Many releases of librdkafka read the cluster ID of a Metadata response as a C string. The
// controller's ID follows it, so that must begin with a zero byte, and any broker can be the controller.
//
// An address prefers the ID that its hash selects, and otherwise takes the next free one. The database records the
// choice, so a broker keeps its ID whichever others start or stop. If a restore loses that record, only addresses that
// collided can change their IDs.
//
// Leaders, coordinators and the controller are chosen by hash, not by ID.
//
// Brokers learn of a change at different times, and clients must not see it come and go. Since 2.10, librdkafka
// destroys a node that a Metadata response omits, and then validates the offsets of its partitions at their next
// leader. If that leader is omitted during the validation, the consumer can deadlock: rd_kafka_toppar_forget_leader and
// the handler of OffsetForLeaderEpoch take two locks in opposite orders. [Roster] prevents that sequence when a broker
// starts or stops.
package kafkanode
