package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/internal/storage/migration"
	"waggle/leader"
	"waggle/mesh"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
)

// confirmLeaderAfter is how long a leader that seems frozen has to send a heartbeat, and a server that was paused to
// read one.
const confirmLeaderAfter = 500 * time.Millisecond

// leaderCheck ends the session of a leader that neither the mesh nor the database hears. The server would do so too,
// but only after a lease.
type leaderCheck struct {
	db     *pg.DB
	logger *zap.Logger
	// ended is called when the leader lock has been freed.
	ended func()

	// suspected is the epoch of the leader that lingered in the last run, or zero.
	suspected int64
	failing   bool
}

func (c *leaderCheck) reset() { c.suspected = 0 }

func (c *leaderCheck) run(ctx context.Context, silent []mesh.Silence) time.Duration {
	next, err := c.check(ctx, silent)
	if err != nil && !c.failing && !errors.Is(ctx.Err(), context.Canceled) {
		c.logger.Warn("could not check the session of a dead leader", zap.String("code", "WG0207"), zap.Error(err))
	}
	c.failing = err != nil
	return next
}

func (c *leaderCheck) check(ctx context.Context, silent []mesh.Silence) (next time.Duration, _ error) {
	suspected := c.suspected
	c.reset()
	backend, err := pgcluster.FindLeaderBackend(ctx, c.db)
	if err != nil || backend == nil {
		return 0, err
	}

	holding := leader.Holding{
		MeshIsSilent: slices.ContainsFunc(silent, func(s mesh.Silence) bool { return s.StartID == backend.StartID }),
		Unseen:       backend.Unseen,
		Idle:         backend.Idle,
		// Release 0.8.0 is the first to know this migration.
		BeatsRarely: backend.Knows < migration.DeclaredSchedules,
	}
	limit := holding.UnseenLimit(lease)
	switch {
	case backend.Unseen <= limit:
		return min(limit-backend.Unseen+peerWatch/2, leader.IdleLimit(lease)), nil
	case !holding.Lingers(lease):
		return 0, nil
	case suspected != backend.Epoch:
		c.suspected = backend.Epoch
		return confirmLeaderAfter, nil
	}
	return 0, c.end(ctx, backend, limit)
}

func (c *leaderCheck) end(ctx context.Context, backend *pgcluster.LeaderBackend, limit time.Duration) error {
	ended, err := pgcluster.EndLeaderSession(ctx, c.db, backend, limit, leader.IdleLimit(lease))
	if !ended {
		return err
	}

	c.logger.Warn("session of a dead leader ended", zap.String("code", "WG0208"), zap.String("leader", backend.Name),
		zap.Stringer("start_id", backend.StartID), zap.Int64("epoch", backend.Epoch), zap.Int32("pid", backend.PID),
		zap.Time("backend_start", backend.Start), zap.Duration("unseen", backend.Unseen))
	c.ended()
	return nil
}
