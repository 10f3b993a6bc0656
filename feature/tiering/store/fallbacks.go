package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Fallback is a live broker that writes direct queues to PostgreSQL.
type Fallback struct {
	// Broker is its name, and Reason the failure of the object store.
	Broker, Reason string
}

// WriteFallback records why a broker falls back, or with an empty reason that it no longer does.
func WriteFallback(ctx context.Context, w Writer, startID uuid.UUID, reason string) error {
	return exec(ctx, w, sql("write_fallback"), startID, reason)
}

// Fallbacks returns the current fallbacks in the order of the brokers' names.
func Fallbacks(ctx context.Context, db *pg.DB) ([]Fallback, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Fallback], sql("fallbacks"), pg.LiveWithin)
}
