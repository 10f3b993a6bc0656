package cluster

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// StuckSession is one that held locks for a broker that is gone or frozen.
type StuckSession struct {
	Broker  string
	StartID uuid.UUID
	PID     int32
}

// EndStuckSessions ends those sessions of the given brokers in which the server has waited for the broker for longer
// than unseen, in the middle of a transaction; the server checks that the registry has not heard of them for as long,
// either. A frozen process keeps its connections, and the server has no limit of its own for a flush before PostgreSQL
// 17.
func EndStuckSessions(
	ctx context.Context, db *pg.DB, brokers []uuid.UUID, unseen time.Duration,
) ([]StuckSession, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[StuckSession], sql("end_stuck_sessions"),
		brokers, float64(unseen.Milliseconds()))
}
