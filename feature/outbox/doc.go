// Package outbox relays the rows of outbox tables to queues.
//
// The leader reads due rows in sequence order (scan.go). For waggle.outbox it appends and deletes them in one
// transaction. For an application's table it claims, appends and then finishes them, and the row ID deduplicates a
// repeat (move.go). Both are safe with two leaders.
//
// # Polls of the built-in outbox
//
// A poll moves up to 2,000 rows or about 8 MiB, and reads only those payloads. A backlog of large rows (64 KiB and
// more) in one topic does not hold up the topics that go to other queues, because their batches alternate.
//
// Rows that are scheduled for later or have failed cost an idle relay next to nothing. Polls start behind them, from
// about 10 s after they were inserted. Every 5 s, and when such a row becomes due, the relay looks further back. If it
// would pass 32 waiting rows there, it looks up the due rows by their time instead. That uses the indexes outbox_due
// and outbox_failed, which the leader builds in the background. Until they exist, polls are correct but may read the
// whole table.
//
// A lookup by time also reads the index entries of all rows relayed since the oldest open snapshot, such as that of
// pg_dump. So a relay that has read 32 rows in the last 5 to 10 s passes the waiting rows instead. It also does so when
// more than 2,000 rows are due.
package outbox
