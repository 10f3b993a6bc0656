// Package pg is the broker's PostgreSQL access layer: connection pools, transactions and queries. It runs statements
// and returns their results; the callers decide how a broker behaves.
//
// Each statement is a file sql/<area>/<name>.sql whose header names its caller and the locks it takes. Go code refers
// to a statement by its base name, which must be unique across areas. A test rejects unknown names and unused files.
//
// This package has what several packages share: pools, transactions, histories, the fence, the flush, and the
// statements on queues, groups and cursors whose locks must agree. Other SQL is beside its caller, in a package called
// store, or in a package for its tables: pg/cluster, pg/metricrows and pg/traces. Those run their statements through
// store.go:
//
//   - Read and ReadIndexed wait for a server that is away, and repeat a read whose connection broke.
//   - Collect, First and ForEach run once, in a transaction or on DB.General.
//   - DB.Write and Exec pass the version gate, and find out the outcome of a lost commit.
//
// docs/internals/tables.md lists the tables and their lock order.
//
// # Flushes
//
// A flush is one group commit, sent as a pipelined transaction. It uses those of these statements that it needs:
//
//   - flush_gate.sql: Checks version compatibility; returns the transaction ID, the server time and whether there are
//     synchronous standbys.
//   - flush_lock.sql: Locks partitions in ID order, skipping locked ones.
//   - flush_producers.sql: Checks idempotent producers, if the flush has any.
//   - flush_append.sql: Inserts segments, using a snapshot taken after the locks.
//   - flush_append_alone.sql: Cheaper insert for partitions that only this broker writes to.
//   - flush_append_one.sql: Cheaper insert for a single segment.
//   - flush_ack.sql: Advances cursors.
//   - flush_claim_recalled.sql: Claims records cached on this broker.
//   - flush_claim_one.sql: Claims single messages.
//   - flush_claim_each.sql: Claims from one partition, without delay or conflation.
//   - flush_claim.sql: General claim, including records appended by this flush.
//
// An append succeeds if the partition's head is unchanged, or if no segment added in the meantime contains one of its
// hashes. When several brokers write to a partition, the broker compares the hashes itself before committing
// (clash.go).
//
// The commit is sent only after the transaction's ID has arrived. If the connection breaks during the commit, the
// outcome is looked up on a new one (identity.sql), so nothing is appended twice. PostgreSQL may reuse the ID after a
// crash (server.go), which can leave the outcome unknown.
//
// # Version gate
//
// Write transactions read the gate row first, and fail with WG0023 if the build is too old. Flushes and other broker
// writes use flush_gate.sql, the start of a leadership term fence.sql, and leader jobs leader_fence.sql.
//
// # Safe point
//
// The safe point is a time before which no new segment can appear (segment_writers.sql). If PostgreSQL hides a writer's
// start time, the last sample of pg_locks without that writer takes its place (safe_point.go). Without such a sample,
// the start of the session or the server does.
//
// # Histories
//
// A restore or failover can take back rows and give their IDs and offsets to others. Each such event, and each restart
// of PostgreSQL, begins a new history (pg/history.go). A row ID is valid only in the history in which it was read.
//
//  1. A new connection reads a mark: the server's start time, and the identity of the first row of schema_step. If it
//     differs from the last one, the broker clears all caches and closes its other connections. If the cluster ID
//     differs too, the broker refuses the database and exits (pg/internal/identity).
//  2. Every transaction starts with a fence, which fails if the mark has changed, and locks schema_step against a
//     restore (pg/internal/lineage). The fence shares the write of the first statement. A failed fence counts as a lost
//     connection.
//  3. Cached rows carry their history, and work that uses row IDs binds its context to it (pg/binding.go). The pool
//     gives such a context no connection of another history.
//  4. For the IDs that clients hold, the transaction that begins a Kafka epoch also moves the sequences ahead.
//
// Work binds its context in one of four ways:
//
//   - A request that can start again, such as a push: DB.Reloading, which repeats it in the new history.
//   - A request that passes IDs from one statement to the next: pg.OneHistory. The client gets a 503.
//   - Background work for a cached row: pg.InHistory.
//   - The leader's loops and jobs: DB.EachHistory, which restarts them.
//
// # Synchronous standbys
//
// PostgreSQL makes a commit visible when its wait for a synchronous standby is cancelled, so a retry can find work that
// a failover would lose. Every response that says "already done" therefore settles first: it commits an empty WAL
// record (settle.sql), which waits for everything before it. pg/standby.go has the code.
//
// When a response settles depends on what it rests on:
//
//   - A transaction: With the commit, or on the same connection before a rollback returns. The version gate reports
//     whether there are such standbys, so nothing is added without them. Rounds that only claim do not settle.
//   - A read of keys: In the read's round trip.
//   - Other reads, as in administrative requests: Afterwards, in one more round trip (web.SettleChanges in api, and its
//     equivalents for Kafka and SQS). It fails if the server has changed since the first read.
//
// PostgreSQL reports a cancelled wait as a success with a warning. A connection that receives that warning is closed,
// so the commit counts as lost and its outcome is looked up (internal/storage/pgconnect/unreplicated.go).
package pg
