// Package kafkaepoch makes Kafka groups return to their committed offsets when the database may have lost records.
//
// A Kafka consumer keeps its position in memory. It can read records that a standby lacks, also a synchronous one,
// because nothing makes a read wait for replication. After a failover, new records get the same offsets, and the
// consumer would skip them. Its committed offset is safe: it was written after those records, and is lost with them.
//
// The table waggle.kafka_epoch has a row for each history of the database. A failover, a restore and a crash each
// begin one. A crash counts because it looks the same as the restore of a disk snapshot. The first broker that finds
// a new history adds the row and evicts all group members in one transaction, under a lock on the table. Every broker
// calls [Keeper.Enter] before it uses a new connection, so nothing that it appends, reads or commits precedes the row.
//
// The first row evicts no member, since nothing shows that the history has changed. A broker that cannot use the table,
// because the migration or a privilege is missing, compares the server with the last one that it reached itself. Each
// running broker then evicts the members once.
package kafkaepoch
