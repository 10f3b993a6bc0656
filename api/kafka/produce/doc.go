// Package produce turns the record batches of Kafka producers into ordered appends.
//
// Decode checks one batch, or a message set of a client from before Kafka 0.11, and converts its records to their
// stored form. A Service bounds the CPU and memory that all connections use for that. Each connection has a Session,
// which keeps one append in flight for each partition and merges the batches that arrive meanwhile into the next.
// Partitions take turns when there are too many for that.
//
// A producer retries a batch that failed with a retriable error. Its later batches must not be stored before that
// retry, so a Session stores nothing more for that partition, takes no new requests, and has its connection closed.
package produce
