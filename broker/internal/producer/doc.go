// Package producer decides whether the batches of idempotent producers are new, repeated or out of order.
//
// A State holds the last five batches of each producer of one partition, as far as the log has been read. It may be
// behind, because other brokers append too. Its verdicts are therefore provisional:
//
//   - A new batch is appended only if the database finds no batch of its producer from the state's head on.
//   - Any other verdict counts only after the state has caught up with the log.
//
// The package does no I/O. The log is the only durable record, so a Cache may evict any state at any time.
package producer
