package pg

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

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
func (d *DB) ListedBrokers(ctx context.Context) ([]ListedBroker, error) {
	return collect(ctx, d.pool, "registry_listed", func(row pgx.CollectableRow) (b ListedBroker, err error) {
		err = row.Scan(&b.StartID, &b.Name, &b.Build.Version, &b.HTTP, &b.Mesh, &b.Build.Needs, &b.Build.Knows,
			&b.Build.RecordKnows, &b.FrameMin, &b.FrameMax, &b.Draining, &b.Left, &b.SeenAt, &b.SeenAgo)
		return b, err
	}, LiveWithin.Seconds())
}

// RecentBrokers is LiveBrokers, but includes those that have been silent for up to a day, as after an outage.
func (d *DB) RecentBrokers(ctx context.Context) ([]Broker, error) {
	return brokersWithin(ctx, d.pool, 24*time.Hour)
}

// PrimarySince returns a time that separates the heartbeats which this server has inherited, from a backup or as a
// standby, from those written on it. self is the start ID of the calling broker.
func (d *DB) PrimarySince(ctx context.Context, self uuid.UUID) (since time.Time, err error) {
	err = d.pool.QueryRow(ctx, statement("registry_primary_since")).Scan(&since)

	// On a managed server, the function for the replay may be unsupported, forbidden or missing.
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if ok && slices.Contains([]string{"0A000", "42501", "42883"}, refused.Code) {
		err = d.pool.QueryRow(ctx, statement("registry_server_start"), self).Scan(&since)
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("read server start time: %w", err)
	}
	return since, nil
}

// LocalAddress is this end of a connection to the database: where somebody who reaches the database from another
// machine may reach us. It is the zero address for a Unix socket.
func (d *DB) LocalAddress(ctx context.Context) (netip.Addr, error) {
	conn, err := d.pool.Acquire(ctx)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("acquire connection: %w", err)
	}
	defer conn.Release()
	tcp, ok := conn.Conn().PgConn().Conn().LocalAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, nil
	}
	return tcp.AddrPort().Addr().Unmap(), nil
}
