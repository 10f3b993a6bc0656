package cluster

import (
	"context"
	"errors"
	"fmt"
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
}

// FindLeaderBackend returns whose session the leader row names, or nil when there is no leader or its session cannot be
// identified.
func FindLeaderBackend(ctx context.Context, db *pg.DB) (*LeaderBackend, error) {
	b := &LeaderBackend{}
	var unseen float64
	err := db.General().QueryRow(ctx, sql("leader_backend")).Scan(&b.Epoch, &b.StartID, &b.Name, &b.PID, &b.Start,
		&unseen)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read leader backend: %w", err)
	}
	b.Unseen = time.Duration(unseen * float64(time.Second))
	return b, nil
}

// EndLeaderSession ends the session of a leader that has not stamped itself for longer than unseen; the server checks
// that once more. It answers false when there was nothing to end, or this role may not terminate the session.
func EndLeaderSession(ctx context.Context, db *pg.DB, b *LeaderBackend, unseen time.Duration) (ended bool, err error) {
	err = db.General().QueryRow(ctx, sql("leader_end_session"),
		b.PID, b.Start, b.Epoch, b.StartID, float64(unseen.Milliseconds())).Scan(&ended)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("terminate leader session: %w", err)
	}
	return ended, nil
}
