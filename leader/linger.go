package leader

import "time"

// Holding is what a peer knows of the session that holds the lock.
type Holding struct {
	// MeshIsSilent says that the peer has not heard the leader lately. That is only a hint: brokers that do not hear
	// each other may both reach the database.
	MeshIsSilent bool
	// Unseen is the age of the leader's last heartbeat, by the server's clock.
	Unseen time.Duration
	// Idle is how long the server has waited for the leader's next statement. It is zero while the server works on one.
	Idle time.Duration
	// BeatsRarely is true for a release before 0.8.0, which sends a heartbeat only every third of a lease.
	BeatsRarely bool
}

// UnseenLimit is the age that the last heartbeat must exceed before the session may be ended: two heartbeat intervals.
func (h Holding) UnseenLimit(lease time.Duration) time.Duration {
	if h.BeatsRarely {
		return 2 * lease / 3
	}
	return 2 * rules{lease: lease}.beat()
}

// IdleLimit is how long the server must have waited for a leader before its session may be ended. A heartbeat that the
// server has held up leaves an old stamp, but a live leader sends the next one at once.
func IdleLimit(lease time.Duration) time.Duration { return rules{lease: lease}.beat() }

// Lingers says that the session seems to belong to a leader that is frozen or gone. No sign is enough alone.
//
// A server that has been paused shows the same signs until it has read the heartbeat that waits in its socket. So the
// caller must find them twice, some time apart, before it ends the session.
func (h Holding) Lingers(lease time.Duration) bool {
	return h.MeshIsSilent && h.Unseen > h.UnseenLimit(lease) && h.Idle > IdleLimit(lease)
}
