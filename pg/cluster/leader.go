package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Leader is who leads, as the database knows it.
type Leader struct {
	Epoch   int64
	StartID uuid.UUID
	Name    string
	Since   time.Time
	SeenAt  time.Time
}

// ReadLeader returns who leads, or nil when nobody has said so within the lease.
func ReadLeader(ctx context.Context, db *pg.DB, lease time.Duration) (*Leader, error) {
	l := &Leader{}
	err := db.General().QueryRow(ctx, sql("leader_read"), float64(lease.Milliseconds())).
		Scan(&l.Epoch, &l.StartID, &l.Name, &l.Since, &l.SeenAt)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read leader: %w", err)
	}
	return l, nil
}

// LeaderBackend is the session that the leader row names. A pid is used again; together with its start it is not.
type LeaderBackend struct {
	Epoch   int64
	StartID uuid.UUID
	Name    string
	PID     int32
	Start   time.Time
	// Unseen is how long its leader has not stamped itself, by the server's clock.
	Unseen time.Duration
	// Idle is how long the server has waited for the session's next statement. It is zero while one runs, and if this
	// role may not see the session.
	Idle time.Duration
	// Knows is the last migration that the leader's build knows, or zero if the registry lacks its row.
	Knows int
}

// FindLeaderBackend returns whose session the leader row names, or nil when there is no leader or its session cannot be
// identified.
func FindLeaderBackend(ctx context.Context, db *pg.DB) (*LeaderBackend, error) {
	found, err := pg.ReadIndexed(ctx, db, scanLeaderBackend, sql("leader_backend"))
	if err != nil {
		return nil, fmt.Errorf("read leader backend: %w", err)
	}
	if len(found) == 0 {
		return nil, nil
	}
	return &found[0], nil
}

func scanLeaderBackend(row pgx.CollectableRow) (b LeaderBackend, err error) {
	var unseen, idle float64
	err = row.Scan(&b.Epoch, &b.StartID, &b.Name, &b.PID, &b.Start, &unseen, &idle, &b.Knows)
	b.Unseen = time.Duration(unseen * float64(time.Second))
	b.Idle = time.Duration(idle * float64(time.Second))
	return b, err
}

// EndLeaderSession ends the session of a leader whose Unseen and Idle still exceed the given limits. It returns false
// when there was nothing to end, or this role may not terminate the session.
func EndLeaderSession(ctx context.Context, db *pg.DB, b *LeaderBackend, unseen, idle time.Duration) (bool, error) {
	ended, err := pg.ReadIndexed(ctx, db, pgx.RowTo[bool], sql("leader_end_session"),
		b.PID, b.Start, b.Epoch, b.StartID, float64(unseen.Milliseconds()), float64(idle.Milliseconds()))
	if err != nil {
		return false, fmt.Errorf("terminate leader session: %w", err)
	}
	return slices.Contains(ended, true), nil
}
