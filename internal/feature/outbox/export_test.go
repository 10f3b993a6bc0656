package outbox

import (
	"context"
	"time"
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

// From returns the lower bound of the next poll.
func (t Term) From() int64 { return t.state.from }
