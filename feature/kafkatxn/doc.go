// Package kafkatxn implements Kafka's transactions. The Kafka front end translates their requests and errors.
//
// Records are staged as rows of the log's table, under a negative partition ID. The commit moves them to the ends of
// their partitions and writes the consumer offsets, in one database transaction. Consumers of every protocol
// therefore see only committed records, without knowing about transactions. An abort hands the rows to the leader's
// purge job.
//
// Brokers keep no state, so any of them serves any request. Each request takes the advisory lock of its transactional
// ID first. Staging shares that lock, and locks one row for each partition. A refused request changes nothing, except
// that it aborts an overdue transaction, or one that an interrupted producer tries to open.
//
// A failover or restore can take back any part of a transaction, including its start, and requests do not say which
// transaction they belong to. A producer ID is therefore valid only in the history of the database that issued it.
//
// Crashes and synchronous failovers are exceptions. They lose no acknowledged write, and Flink cannot repeat an aborted
// transaction. But some restores look the same, so a producer's first transaction to end after one cannot commit
// consumer offsets.
//
// # Stages
//
// If open transactions were in the log, claims, retention, compaction, archives and counts would all have to stop at
// them and skip aborted ones. A stage, a random negative partition ID, keeps them out. Its rows have a time in the year
// 1000 BC, which hides them from scans by time. The commit changes only their partition, offset and time, so large
// bodies are not copied, as they would be from another table. Each request takes two round trips.
package kafkatxn
