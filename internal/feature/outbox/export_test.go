package outbox

import "context"

// NewTerm starts a leadership term, and returns the function that polls once in it.
func (r *Relay) NewTerm() func(context.Context) (int, error) {
	state := &run{Relay: r, patterns: compile(r.Config.Routes)}
	state.history = r.Env.DB.History()
	return state.step
}
