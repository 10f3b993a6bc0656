package cluster

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// FrozenBroker is a broker that holds locks, and has stopped sending statements on all its sessions.
type FrozenBroker struct {
	StartID uuid.UUID
	// LastStatement is when its last statement began, by the server's clock.
	LastStatement time.Time
}

// FindFrozen returns those of the given brokers that have begun no statement for longer than quiet, while the server
// waits for them in a transaction that has written or locked something. One statement on any session clears a broker,
// so a long transaction of a live one does not count.
//
// Sessions carry only their broker's name. A broker is left out if they may belong to another process of that name.
func FindFrozen(ctx context.Context, db *pg.DB, brokers []uuid.UUID, quiet time.Duration) ([]FrozenBroker, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[FrozenBroker], sql("frozen_find"),
		brokers, float64(quiet.Milliseconds()))
}

// EndFrozen ends the transactions of a broker that FindFrozen has returned, unless it has begun a statement since.
// Those that wait for a lock are ended too, or each would get it in turn and keep it.
//
// Let some time pass between the two calls. After a pause of the server, every broker looks frozen until the server
// has read its sockets again.
func EndFrozen(ctx context.Context, db *pg.DB, broker FrozenBroker) ([]StuckSession, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[StuckSession], sql("frozen_end"),
		broker.StartID, broker.LastStatement)
}
