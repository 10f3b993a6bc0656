package schema

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/internal/lib/retry"
)

const (
	// heartbeatWatch covers two heartbeats, so a running broker may miss one.
	heartbeatWatch = 12 * time.Second
	heartbeatPoll  = 250 * time.Millisecond
)

// heartbeat is a live row of the registry.
type heartbeat struct {
	Member
	startID uuid.UUID
	seenAt  time.Time
}

func readHeartbeats(ctx context.Context, q rowsQuerier) ([]heartbeat, error) {
	scan := func(row pgx.CollectableRow) (h heartbeat, err error) {
		err = row.Scan(&h.startID, &h.seenAt, &h.Name, &h.Version, &h.Needs, &h.Knows, &h.RecordKnows, &h.SeenAgo)
		return h, err
	}
	heartbeats, err := collect(ctx, q, scan, sqlText("identity_heartbeats"), LiveWithin.Seconds())
	if err != nil {
		return nil, fmt.Errorf("read live brokers: %w", err)
	}
	return heartbeats, nil
}

// watchHeartbeats reads the registry, and returns that reading once every running broker has had time to write again.
func (m *Migration) watchHeartbeats(ctx context.Context) ([]heartbeat, error) {
	first, err := readHeartbeats(ctx, m.conn)
	if err != nil || len(first) == 0 {
		return nil, err
	}
	m.options.Logger.Info("checking whether the registered brokers use this database",
		zap.Int("brokers", len(first)), zap.Duration("at_most", heartbeatWatch))

	for began := time.Now(); time.Since(began) < heartbeatWatch; {
		if err := retry.Sleep(ctx, heartbeatPoll); err != nil {
			return nil, err
		}
		latest, err := readHeartbeats(ctx, m.conn)
		if err != nil {
			return nil, err
		}
		if len(runningSince(first, latest)) == len(latest) {
			break
		}
	}
	return first, nil
}

// runningSince returns the brokers that have registered or sent a heartbeat between two readings.
func runningSince(first, latest []heartbeat) []Member {
	var running []Member
	for _, now := range latest {
		unchanged := func(then heartbeat) bool { return then.startID == now.startID && then.seenAt.Equal(now.seenAt) }
		if !slices.ContainsFunc(first, unchanged) {
			running = append(running, now.Member)
		}
	}
	return running
}
