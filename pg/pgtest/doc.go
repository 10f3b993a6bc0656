// Package pgtest provides real PostgreSQL databases for tests.
//
// [New] creates a database for one test on a server shared by all of a user's test binaries. The first binary starts
// the server. Thirty seconds after the last one exits, the server stops and deletes its data. Its directory is
// waggle-pgtest-<uid> in WAGGLE_PGTEST_DIR or the temporary directory; deleting it stops the server immediately. Each
// database is copied from a template that contains the schema. A test that causes a deadlock fails.
//
// Copying is expensive, so a database is reused if its test changed only rows. When the test ends, its sessions are
// terminated and the database is renamed, which locks out any client that is still running. It is dropped if its
// schema, privileges, settings or planner statistics have changed. That check needs track_counts, so leave it on.
// Otherwise its rows, sequences and activity counters are reset, and any test binary may take it. A database that is
// [Empty], or [On] a dedicated server, is always new. Roles belong to the server, so a test must drop those it creates.
//
// [NewServer] starts a dedicated server that the test can stop, kill and restart. [NewStandby] starts a standby that
// can be promoted. [NewProxy] cuts, delays or drops traffic between a client and a server, including between a COMMIT
// and its response. [NewPgBouncer] starts a real transaction pooler.
//
// Each test binary holds a shared lock on the file "users" until it exits. The shared server is owned by the keeper, a
// detached copy of the test binary that checks the lock every second. Once the lock has been free for 30 seconds, the
// keeper takes it, stops the server and exits.
package pgtest
