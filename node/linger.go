package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/internal/lib/chans"
	"waggle/leader"
	"waggle/mesh"
	pgcluster "waggle/pg/cluster"
)

const (
	// leaderWatch is how often the mesh's view is looked at for a leader that is gone.
	leaderWatch = 250 * time.Millisecond
	// lingerWatch is how often the database is asked about the leader's session while the view lists a dead broker.
	lingerWatch   = time.Second
	lingerTimeout = 2 * time.Second
	// stuckAfter is what the database must not have heard of a dead broker for before its sessions are ended: two heartbeats.
	stuckAfter = 2 * heartbeatEvery
)

// watchLeader takes from the mesh that a leader is gone. That is never more than a hint: it brings the next try for the
// lock forward, and it makes this broker look at whether the database has not heard of the leader either. The same goes for the locks
// of any broker that is gone.
func (n *Node) watchLeader(ctx context.Context) error {
	w := leaderWatcher{view: n.mesh.View, gone: n.elector.Hint, dead: func(ctx context.Context, dead map[uuid.UUID]bool) {
		n.endLingeringLeader(ctx, dead)
		n.endStuckSessions(ctx, dead)
	}}
	w.run(ctx)
	return nil
}

// leaderWatcher looks at the view again and again.
type leaderWatcher struct {
	view func() *mesh.View
	// gone is called each time that a leader is not alive any more.
	gone func()
	// dead is called with the dead brokers as long as there are any.
	dead func(context.Context, map[uuid.UUID]bool)
}

func (w *leaderWatcher) run(ctx context.Context) {
	before := w.view()
	var asked time.Time
	for range chans.Ticks(ctx.Done(), leaderWatch) {
		view := w.view()
		if leaderGone(before, view) {
			w.gone()
		}
		before = view
		if dead := deadBrokers(view); len(dead) > 0 && time.Since(asked) >= lingerWatch {
			asked = time.Now()
			w.dead(ctx, dead)
		}
	}
}

// leaderGone says that a broker which leads, as far as the mesh knows, was alive before and is not any more.
func leaderGone(before, now *mesh.View) bool {
	for _, m := range before.Members {
		if m.Self || !m.Leader || m.State != mesh.StateAlive {
			continue
		}
		if after, listed := now.ByStartID(m.StartID); !listed || after.State != mesh.StateAlive {
			return true
		}
	}
	return false
}

func deadBrokers(view *mesh.View) map[uuid.UUID]bool {
	dead := map[uuid.UUID]bool{}
	for _, m := range view.Members {
		if m.State == mesh.StateDead {
			dead[m.StartID] = true
		}
	}
	return dead
}

// endLingeringLeader ends the session of a leader that neither the mesh nor the database hears of. The server would do
// so too, when a lease is over.
func (n *Node) endLingeringLeader(ctx context.Context, dead map[uuid.UUID]bool) {
	asking, cancel := context.WithTimeout(ctx, lingerTimeout)
	defer cancel()
	backend, err := pgcluster.FindLeaderBackend(asking, n.db)
	ended := false
	if err == nil && backend != nil {
		holding := leader.Holding{MeshSaysDead: dead[backend.StartID], Unseen: backend.Unseen}
		if !holding.Lingers(lease) {
			return
		}
		ended, err = pgcluster.EndLeaderSession(asking, n.db, backend, leader.UnseenLimit(lease))
	}
	switch {
	case err != nil && ctx.Err() == nil:
		n.logger.Warn("could not check the session of a dead leader", zap.String("code", "WG0207"), zap.Error(err))
	case ended:
		n.logger.Warn("session of a dead leader ended", zap.String("code", "WG0208"), zap.String("leader", backend.Name),
			zap.Stringer("start_id", backend.StartID), zap.Int64("epoch", backend.Epoch), zap.Int32("pid", backend.PID),
			zap.Time("backend_start", backend.Start), zap.Duration("unseen", backend.Unseen))
		n.elector.Hint()
		n.sayLeaderLeft()
	}
}

// endStuckSessions frees the partitions that a frozen broker keeps locked: it may have stopped in the middle of a flush, and its
// connections stay open as long as the process is there.
func (n *Node) endStuckSessions(ctx context.Context, dead map[uuid.UUID]bool) {
	asking, cancel := context.WithTimeout(ctx, lingerTimeout)
	defer cancel()
	ended, err := pgcluster.EndStuckSessions(asking, n.db, slices.Collect(maps.Keys(dead)), stuckAfter)
	if err != nil && ctx.Err() == nil {
		n.logger.Warn("could not check the sessions of dead brokers", zap.String("code", "WG0209"), zap.Error(err))
	}
	for _, session := range ended {
		n.logger.Warn("session of a dead broker ended", zap.String("code", "WG0210"), zap.String("broker", session.Broker),
			zap.Stringer("start_id", session.StartID), zap.Int32("pid", session.PID))
	}
}
