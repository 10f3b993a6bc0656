// Package schema contains the database migrations, applies them at startup, and checks that a build is compatible with
// a database.
//
// # Migrations
//
// A migration (a step) is a file steps/NNNN_name.sql. Steps are numbered consecutively from 1 in each of two scopes:
// system (control tables) and queue (a queue's record format). A released step never changes. Its statements must be
// idempotent, because an interrupted step is rerun from the start. A step is either additive, so that older builds keep
// working, or raises the floor, the minimum compatible version. The file header declares scope and kind:
//
//	-- scope: system
//	-- kind: additive
//
// The table waggle.schema_step holds the migration history. A database's current version is the last of its
// consecutively recorded steps.
//
// An empty database gets all steps in one transaction and starts out finalized (create.go), so every statement must be
// allowed in a transaction block.
//
// # Compatibility
//
// The version check (gate.go) is a pure function. It compares the lowest version a build requires and the highest it
// supports with the database's current version and floor. A build that adds a floor-raising step n must require less
// than n; only a later release may require n.
//
// # The window
//
// Only the releases that know step BuildNeeds can share a cluster with this build (window.go). A start applies all
// steps up to that one, even those that raise the floor, and raises the floor to it. It refuses while an earlier broker
// is live. So no other code checks for those steps, and they have no down files. Their up files stay for good.
//
// # Tables and indexes
//
// At startup a broker also compares the tables with their expected definitions for the current step (shape.go). Indexes
// that are not needed for correctness are not migrations: the leader builds them concurrently (index.go). A queue's
// record format is migrated separately (records.go), under the same gate lock as floor changes.
//
// # Locking
//
// An advisory lock serializes migrations (apply.go). It is acquired by polling, because a session blocked on a lock
// holds a snapshot open and cannot report its blocker. Statements run in short transactions with a short lock_timeout,
// because DDL that waits for a lock blocks all traffic queued behind it.
package schema
