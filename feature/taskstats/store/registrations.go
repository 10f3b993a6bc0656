package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Registrations are what the workers of a queue have said of themselves.
type Registrations struct {
	// SeenAt is the latest registration, renewal or stop. It is nil if none is recent.
	SeenAt *time.Time
	// Tasks have been registered at some time. The list is incomplete if it has Bounds.Tasks names.
	Tasks []string
}

// ReadRegistrations reads those of one queue.
func ReadRegistrations(
	ctx context.Context, db *pg.DB, queue Queue, recent time.Duration, b Bounds,
) (Registrations, error) {
	scan := pgx.RowToStructByPos[Registrations]
	rows, err := pg.Read(ctx, db, scan, sql("read_registrations"), queue.ID, recent.Seconds(), b.Tasks)
	if err != nil {
		return Registrations{}, err
	}
	return rows[0], nil
}
