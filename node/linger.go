package node

import (
	"context"
	"slices"
	"time"

	"waggle/internal/lib/chans"
	"waggle/mesh"
)

const (
	// peerWatch is how often the mesh is asked for silent peers. That costs no statement.
	peerWatch = 100 * time.Millisecond
	// The database is asked about silent peers every freshCheck while a silence is younger than freshSilence, and
	// otherwise every staleCheck.
	freshCheck, staleCheck = 200 * time.Millisecond, time.Second
	freshSilence           = 5 * time.Second
	// checkTimeout bounds the statements of one check.
	checkTimeout = 2 * time.Second
)

// watchPeers ends the sessions of peers that are frozen or gone, so that their locks and their leadership pass on. The
// mesh only says when to ask: a session is ended if the database has not heard from its broker either.
func (n *Node) watchPeers(ctx context.Context) error {
	leaders := &leaderCheck{db: n.db, logger: n.logger, ended: func() {
		n.elector.Hint()
		n.sayLeaderLeft()
	}}
	locks := &lockCheck{db: n.db, logger: n.logger}

	w := peerWatcher{
		view: n.mesh.View, silent: n.mesh.Silent, leaderGone: n.elector.Hint,
		checks: []silenceCheck{locks, leaders},
	}
	w.run(ctx)
	return nil
}

// silenceCheck asks the database about silent peers. It ends a session only for what two runs in a row have found.
type silenceCheck interface {
	// run returns the time until the next run, or zero for the usual interval.
	run(ctx context.Context, silent []mesh.Silence) (next time.Duration)
	// reset drops what earlier runs have found.
	reset()
}

// peerWatcher runs the checks while any peer is silent.
type peerWatcher struct {
	view   func() *mesh.View
	silent func() []mesh.Silence
	// leaderGone is called each time that a leader is not alive any more.
	leaderGone func()
	checks     []silenceCheck
}

func (w *peerWatcher) run(ctx context.Context) {
	before := w.view()
	due := make([]time.Time, len(w.checks))
	for range chans.Ticks(ctx.Done(), peerWatch) {
		view := w.view()
		if leaderGone(before, view) {
			w.leaderGone()
		}
		before = view

		for i, check := range w.checks {
			due[i] = w.runIfDue(ctx, check, due[i])
		}
	}
}

// runIfDue returns when the check is due next.
func (w *peerWatcher) runIfDue(ctx context.Context, check silenceCheck, due time.Time) time.Time {
	silent := w.silent()
	if len(silent) == 0 {
		check.reset()
		return time.Time{}
	}
	if time.Now().Before(due) {
		return due
	}

	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	next := check.run(limited, silent)
	if next == 0 {
		next = checkInterval(silent)
	}

	// Counted from the response, which a stalled server delays, and rounded to the nearest tick.
	return time.Now().Add(next - peerWatch/2)
}

func checkInterval(silent []mesh.Silence) time.Duration {
	if slices.ContainsFunc(silent, func(s mesh.Silence) bool { return s.For < freshSilence }) {
		return freshCheck
	}
	return staleCheck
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
