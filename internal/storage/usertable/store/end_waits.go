package store

import (
	"context"
	"time"

	"waggle/internal/storage/usertable"
)

// EndWaits releases rows that would wait too long because the database's clock was set back at stepAt. Rows for a time
// that the application has named keep it. source is ignored for an outbox. EndWaits returns when to call it again, or
// nil if nothing is left.
func (t *Table) EndWaits(ctx context.Context, stepAt time.Time, source string) (next *time.Time, err error) {
	statement, args := "end_waits_outbox", []any{stepAt}
	if t.Kind == usertable.Inbox {
		statement, args = "end_waits_inbox", append(args, source)
	}

	err = t.Pool.QueryRow(ctx, t.SQL(sql(statement)), args...).Scan(&next)
	return next, err
}
