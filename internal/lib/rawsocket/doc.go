// Package rawsocket reads and writes TCP connections without telling Go's scheduler of each system call.
//
//	listener = rawsocket.Listener(listener)
//
// Package net announces a read or write as a call that may block. In a process that was idle, that wakes the runtime's
// monitor thread, which then polls every 20 µs until the process is idle again. A broker under ordinary load is idle
// between any two requests, and while it waits for PostgreSQL, so it would pay for this many times in each job. The
// sockets are non-blocking, and the scheduler need not know. Waiting, deadlines and closing stay with package net.
//
// The monitor also preempts goroutines. It sleeps until the next timer that existed when the process became idle, and
// until then a goroutine that computes keeps its processor. So use this package only in a process with a frequent
// timer. In a broker, the watchdog of the database connections ticks every 250 ms. A client has no such timer.
//
// This applies on Linux. Elsewhere connections stay as they are, as they do under the race detector, which learns the
// order of events from the announced calls.
package rawsocket
