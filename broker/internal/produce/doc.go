// Package produce appends the record batches of Kafka producers through the lanes of package commit. It marks a queue
// as a topic on first use, and never creates one.
//
// # Idempotent producers
//
// Each segment lists the producer batches that it contains, so the log is the only durable state. The service caches
// the last batches of each partition (package producer), and checks sequence numbers against them:
//
//   - A batch that seems new is appended. The append checks, under the partition's lock, that the cache has missed no
//     batch of that producer. Otherwise the request catches up and decides again.
//   - A batch that seems repeated or out of order has no append to confirm that. The request reads the log to its end,
//     checks the queue's version, and waits for the synchronous standbys before it responds.
//
// An error other than an unknown outcome means that nothing was stored. One request at a time reads a partition's
// batches, and holds no other lock meanwhile.
package produce
