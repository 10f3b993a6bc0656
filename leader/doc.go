// Package leader elects the broker that runs background jobs, and runs those jobs.
//
// The leader applies retention, purges the segments of deleted queues and cleans up the broker registry. Election only
// avoids duplicate work: it is safe to have no leader for a while, or two at once. Brokers therefore campaign eagerly
// and step down as soon as their leadership is in doubt.
//
// # Mutual exclusion
//
// Lock: the leader holds a session-level advisory lock on a dedicated connection ([Session]). PostgreSQL releases it
// when the connection closes or has been idle for one lease. The lock alone is not enough, because its holder may not
// notice the loss.
//
// Trust window: an elector considers itself the leader until the start of its last successful request, plus the lease,
// minus a margin, on the local monotonic clock. A slow response can only shorten the window. The server's idle timer
// starts later, so the window ends before the server can grant the lock to another broker.
//
// Fence: the winner increments the epoch in the database. Each job transaction first reads that row under a shared lock
// and compares (timeline, epoch, start id), so a former leader that resumes after a pause cannot commit.
//
// # States
//
//	                    lock refused, or timeout
//	                   +-------------------------+
//	                   v                         |
//	 start ------> following ---- timer -----> asking
//	               ^       ^                     |
//	               |       |                     | lock granted
//	               |       |                     v
//	               |       +---- timeout ---- winning      increments the epoch while holding the lock
//	               |                             |
//	session closed |                             | epoch incremented within the trust window
//	and jobs ended |                             v
//	               |                          leading      sends a heartbeat every tenth of the lease
//	               |                             |
//	               |                             | error, doubt, window expired, resign, stop, or the jobs ended
//	               |                             v
//	               +------------------------- yielding ---- after stop ----> stopped
//
// following: waits 1 s, plus or minus 20%, between attempts. A hint that the leader has left triggers one attempt
// within 200 ms. After resigning, a broker waits 5 s so that another can win. An unsuitable session, such as one behind
// a transaction pooler, is retried once a minute.
//
// asking: opens the session if needed and tries the lock once, without blocking. It never requests a lock it already
// holds, because advisory locks stack. If a live broker supports a newer schema or record format, a free lock is left
// to that broker for two intervals.
//
// winning: increments the epoch. This waits for the previous leader's job transactions, whose duration is bounded.
//
// leading: Config.Lead runs with the leader context.
//
// yielding: the leader context has been cancelled with a [*LostError] as its cause. In a graceful handover the elector
// waits a bounded time for the jobs, clears the leader row, releases the lock, closes the session and calls
// Config.Resigned, so that the mesh can notify peers. Otherwise it closes the session first. The next campaign starts
// only after the jobs have returned.
//
// # Failures
//
//   - Any session error (lost connection, timeout, cancelled request) closes the session. A late response could be
//     mistaken for the next one, and a lock could have been granted unnoticed.
//   - If the backend is terminated or the server restarts or fails over, the lock is lost. The leader steps down when a
//     heartbeat fails or the trust window ends, whichever comes first.
//   - If the process is paused for longer than a lease, the server closes the idle session and another broker
//     increments the epoch. On resuming, the process finds its timer expired and steps down, and the fence rejects its
//     in-flight transactions. If the monotonic clock stopped too, as on a suspended machine, the next heartbeat detects
//     the loss.
//   - If the process freezes, or dies while its session stays open, a broker whose mesh has stopped hearing it asks the
//     database. It terminates the session if the leader has missed two heartbeats by the server's clock, and the server
//     is waiting for the leader ([Holding]). Silence on the mesh alone never terminates a session.
//   - A slow heartbeat ends the term only after two thirds of a lease, and no peer terminates a session that is running
//     one. So a shorter stall of the database changes nothing.
//   - A promoted standby holds no locks and may lack the latest epoch. The fence detects its new timeline.
//   - If the database stops responding, the trust window expires on the local clock.
//
// # Guarantees
//
// The context passed to Config.Lead is cancelled no later than the end of the trust window, and its cause gives the
// reason. An [Elector] runs at most one Lead call at a time. Status is consistent with that context. Everything the
// Elector starts has stopped when Run returns.
//
// A live context does not prove that no other broker is the leader, because a process can be paused between any two
// instructions. Writes must use the fence.
package leader
