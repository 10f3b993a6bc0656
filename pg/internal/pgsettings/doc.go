// Package pgsettings makes connections independent of the defaults of their server, database and role.
//
// [Configure] prepares a pgx configuration. A connection that reaches PostgreSQL directly then gets its settings once, for the
// session. Behind a pooler the next transaction may run on another backend, and session settings would leak to other clients.
// There, each transaction starts with a preamble that applies the settings locally. The preamble is sent in the same write as the
// first statement and its response is removed, so it costs no round trip and callers do not see it.
//
// [Fence] adds a statement to that preamble. A direct connection then gets a preamble too, with only that statement.
//
// A pooler is recognized by the process ID it announces at login, which is not that of the backend.
//
// Three settings stay inherited on purpose:
//
//   - synchronous_commit, unless it is off, is the operator's choice of replication mode.
//   - default_transaction_read_only is how operators and managed services stop writes.
//   - client_encoding determines how existing names were stored. Changing it would hide their queues. See [Check].
package pgsettings
