package pg

import (
	"context"
	"time"
)

// WithLongTimeouts returns a copy whose transactions may wait for a lock for an hour.
func (f *Fenced) WithLongTimeouts() *Fenced {
	long := f.db.Fenced(f.reign)
	long.timeout = time.Hour
	long.settings += `,
		set_config('statement_timeout', '1h', true),
		set_config('lock_timeout', '1h', true),
		set_config('idle_in_transaction_session_timeout', '1h', true)`
	return long
}

// These fixtures also serve the external tests.
var (
	OpenPools     = openPools
	LeaveOpen     = leaveOpen
	InsertSegment = insertSegment
)

// WaitForLocks turns off the session's lock timeout, so that a row lock can stand for any stall of the server.
func (s *Session) WaitForLocks(ctx context.Context) error {
	_, err := s.conn.Exec(ctx, "set lock_timeout = 0")
	return err
}
