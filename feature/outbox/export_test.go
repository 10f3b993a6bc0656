package outbox

import (
	"context"
	"time"

	"waggle/client"
)

// Term is a leadership term in which the test decides when to poll.
type Term struct{ state *run }

// NewTerm starts a leadership term.
func (r *Relay) NewTerm() Term {
	state := &run{Relay: r, patterns: compile(r.Config.Routes)}
	state.history = r.Env.DB.History()
	return Term{state}
}

// Step polls once.
func (t Term) Step(ctx context.Context) (int, error) { return t.state.step(ctx) }

// Status returns what the relay reports after a poll that ended with err.
func (t Term) Status(err error) error { return t.state.status(err) }

// Elapse makes the periodic work due.
func (t Term) Elapse() {
	t.state.checked, t.state.rescanned, t.state.passAt = time.Time{}, time.Time{}, time.Time{}
}

// HurryRescan makes only the periodic rescan due.
func (t Term) HurryRescan() { t.state.rescanned = time.Time{} }

// PostponeRescan keeps the periodic rescan from becoming due.
func (t Term) PostponeRescan() { t.state.rescanned = time.Now().Add(time.Hour) }

// ForgetTraffic puts the scan in the state that follows a long time without rows.
func (t Term) ForgetTraffic() { t.state.recent, t.state.earlier = 0, 0 }

// From returns the lower bound of the next poll.
func (t Term) From() int64 { return t.state.from }

// ReplayTwo is Replay in transactions of one row, and with at most two rows per call.
func (r *Relay) ReplayTwo(ctx context.Context, request client.OutboxReplay) (client.OutboxReplayResult, error) {
	return r.replayWithin(ctx, request, replayLimits{listed: 2, batch: 1, writing: time.Hour})
}

// ReplayOne is Replay with no time for a second transaction of one row.
func (r *Relay) ReplayOne(ctx context.Context, request client.OutboxReplay) (client.OutboxReplayResult, error) {
	return r.replayWithin(ctx, request, replayLimits{listed: 100, batch: 1})
}

// SkipTo puts the scan in the state that follows a long run of rows up to a sequence, the last of them just now.
func (t Term) SkipTo(sequence int64, now time.Time) {
	t.state.from, t.state.proven, t.state.since = sequence+1, sequence, now
	t.state.rescanned = time.Now().Add(time.Hour)
}

// TopicExpression translates a topic pattern for PostgreSQL.
var TopicExpression = topicExpression

// SetTransformBudget sets the time after which the transforms of a batch end.
func (t Term) SetTransformBudget(budget time.Duration) { t.state.budget = budget }
