package pg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/health"
	"waggle/internal/storage/connshare"
	"waggle/pg/internal/pgsettings"
)

// LiveWithin is how old, by the server's clock, the last heartbeat of a live broker may be.
const LiveWithin = health.LostAfter

// joiningTime is how long peers may need to notice a new broker, if the mesh does not tell them.
const joiningTime = 6 * time.Second

// ErrNoRoom is how cluster.Admit asks a broker with Registration.WaitsForRoom to try again.
var ErrNoRoom = errors.New("other brokers are joining, and the database has few free connections")

// SetConnectionShare limits the pools and the leader session together, unless Config.ConnectionCap is set. It does not
// wait for surplus connections to close.
func (d *DB) SetConnectionShare(connections int) {
	d.group.SetShare(max(connections, connshare.Minimum) - 1)
}

// HasFewConnections reports whether a cap or share is so small that two blocked statements could occupy a pool.
func (d *DB) HasFewConnections() bool { return d.group.Tight() }

// LimitWaits completes Stats for one of its pools: how long requests have waited at a connection limit, and how many
// have given up.
func (d *DB) LimitWaits(pool string) (total time.Duration, gaveUp int64) {
	if p := d.poolsByName()[pool]; p != nil {
		return p.LimitWaits()
	}
	return 0, 0
}

// BehindPooler reports whether the pools reach the server through a connection pooler.
func (d *DB) BehindPooler(ctx context.Context) (bool, error) {
	conn, err := d.acquire(ctx, d.pool, 0)
	if err != nil {
		return false, err
	}
	defer conn.Release()
	return pgsettings.BehindPooler(conn.Conn().PgConn()), nil
}

// ConnectionCensus reads the server's connection limit and counts the live brokers.
func (d *DB) ConnectionCensus(ctx context.Context) (connshare.Census, error) {
	return connectionCensus(ctx, d.pool)
}

// ConnectionCensus reads the connection limit of the examining role and counts the live brokers.
func (e *Examination) ConnectionCensus(ctx context.Context) (connshare.Census, error) {
	return connectionCensus(ctx, e.conn)
}

func connectionCensus(ctx context.Context, db runner) (c connshare.Census, err error) {
	row := db.QueryRow(ctx, statement("registry_census"), LiveWithin.Seconds(), joiningTime.Seconds())
	if err := row.Scan(&c.Allowed, &c.Free, &c.Dividing, &c.Fixed, &c.Largest, &c.Joining); err != nil {
		return c, fmt.Errorf("count connections: %w", err)
	}
	return c, nil
}

// CheckRoom returns ErrNoRoom if a broker should wait before it registers in this transaction. It lets one broker at a
// time decide, so that each counts those that registered before it.
func CheckRoom(ctx context.Context, tx pgx.Tx) error {
	var locked bool
	if err := tx.QueryRow(ctx, statement("registry_join_lock")).Scan(&locked); err != nil {
		return fmt.Errorf("take the join lock: %w", err)
	}
	if !locked {
		return ErrNoRoom
	}

	census, err := connectionCensus(ctx, tx)
	if err == nil && !census.HasRoom() {
		return ErrNoRoom
	}
	return err
}
