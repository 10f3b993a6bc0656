package health

// The states of a consumer group, as the dashboard and the command line name them.
const (
	StatePaused    = "Paused"
	StateIdle      = "Idle"
	StateKeepingUp = "Keeping up"
	StateBehind    = "Behind"
)

// State returns the word for a group with this lag. It needs only what a list of groups has, so all views agree.
func (l Lag) State(paused bool) string {
	switch {
	case paused:
		return StatePaused
	case l.Messages == 0:
		return StateIdle
	case l.Check(MaxWait) != nil:
		return StateBehind
	}
	return StateKeepingUp
}
