package pg

import (
	"context"
	"time"
)

// Reading is what the server's clock showed at a moment of ours. The zero Reading says nothing.
type Reading struct {
	Server time.Time
	At     time.Time
}

// Now is what the server's clock shows now, unless it was set since.
func (r Reading) Now() time.Time { return r.Server.Add(time.Since(r.At)) }

// NoteClock stores a time that the server's clock has shown after an apparent step forward. If that time is later found
// to lie in the future, the leader knows that the clock was corrected, even if it saw neither step.
func (d *DB) NoteClock(ctx context.Context, shown time.Time) error {
	return Exec(ctx, d, statement("clock_note"), shown)
}

// ClockStep returns the size and age of the last step of the server's clock that a leader has recorded. The size is
// negative for a step back, and zero if there was none.
func (e *Examination) ClockStep(ctx context.Context) (size, ago time.Duration, err error) {
	err = e.conn.QueryRow(ctx, statement("examine_clock")).Scan(&size, &ago)
	return size, ago, err
}
