package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/pg"
)

// Listing reads the registry for a broker that must know its peers.
type Listing struct{ db *pg.DB }

// NewListing returns a Listing of the database's registry.
func NewListing(db *pg.DB) Listing { return Listing{db} }

// ListedBroker is a broker that lives, or that left a moment ago.
type ListedBroker struct {
	Registration
	Draining bool
	Left     bool
	// SeenAt is the time of its last heartbeat, and SeenAgo its age by the server's clock.
	SeenAt  time.Time
	SeenAgo time.Duration
}

// ListedBrokers returns live brokers and those that signed off within the last minute, by name.
func (l Listing) ListedBrokers(ctx context.Context) ([]ListedBroker, error) {
	return pg.Collect(ctx, l.db.General(), func(row pgx.CollectableRow) (b ListedBroker, err error) {
		err = row.Scan(&b.StartID, &b.Name, &b.Build.Version, &b.HTTP, &b.Mesh, &b.Build.Needs, &b.Build.Knows,
			&b.Build.RecordKnows, &b.FrameMin, &b.FrameMax, &b.Draining, &b.Left, &b.SeenAt, &b.SeenAgo)
		return b, err
	}, sql("registry_listed"), pg.LiveWithin.Seconds())
}

// RecentBrokers is LiveBrokers, but includes those that have been silent for up to a day, as after an outage.
func RecentBrokers(ctx context.Context, db *pg.DB) ([]Broker, error) {
	return brokersWithin(ctx, db.General(), 24*time.Hour)
}

// PrimarySince returns a time that separates the heartbeats which this server has inherited, from a backup or as a
// standby, from those written on it. self is the start ID of the calling broker.
func (l Listing) PrimarySince(ctx context.Context, self uuid.UUID) (since time.Time, err error) {
	err = l.db.General().QueryRow(ctx, sql("registry_primary_since")).Scan(&since)

	// On a managed server, the function for the replay may be unsupported, forbidden or missing.
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if ok && slices.Contains([]string{"0A000", "42501", "42883"}, refused.Code) {
		err = l.db.General().QueryRow(ctx, sql("registry_server_start"), self).Scan(&since)
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("read server start time: %w", err)
	}
	return since, nil
}
