// Package sequences keeps the sequences of waggle's tables ahead of the IDs that are in use.
//
// Logical replication copies rows but not sequences, and so does a dump without its setval lines. A new row then gets
// the ID of an existing one, which fails, or that of a deleted one, which is worse: a new partition with the ID of one
// in waggle.purge loses its messages. So an ID counts as in use while any column holds it; catalog.go lists them.
//
// IDs also live on outside the database, in message IDs, receipt handles and Kafka topic IDs. The highest one that was
// ever issued is unknown. If one sequence is behind, all of them are therefore moved a margin past their highest ID.
//
// The margin also makes this safe beside other writers. A sequence is set only if the value that was just drawn from it
// is at least one margin below the new one, so it cannot go backwards. An advisory lock keeps two brokers from setting
// it one after the other. No table is locked against writes.
//
// [Advance] checks and repairs, [Inspect] only checks, and a [Keeper] calls Advance once per history of the database.
// [Skip] is for a failover or restore, which takes back sequences together with their rows.
package sequences
