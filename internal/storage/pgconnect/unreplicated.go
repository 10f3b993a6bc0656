package pgconnect

import "github.com/jackc/pgx/v5/pgconn"

// failUnreplicatedCommit breaks the connection when a commit's wait for the synchronous standbys is cancelled, as by
// pg_cancel_backend. PostgreSQL then sends a warning and reports success, although a failover would lose the commit.
// With a broken connection, every caller treats the outcome as unknown.
func failUnreplicatedCommit(conn *pgconn.PgConn, notice *pgconn.Notice) {
	// The warning has no SQLSTATE of its own, and its text may be translated.
	if notice.Routine != "SyncRepWaitForLSN" {
		return
	}

	_ = conn.Conn().Close()

	// The report of success may have been read together with the warning.
	for {
		if _, err := conn.Frontend().Receive(); err != nil {
			return
		}
	}
}
