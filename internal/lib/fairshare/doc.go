// Package fairshare keeps one tenant or credential from slowing the others.
//
//	ticket, err := gate.Enter(ctx, caller, fairshare.KindOf(route, len(body)))
//	if err != nil {
//		return err
//	}
//	defer ticket.Done()
//
// A flood queues wherever capacity runs out: in the Go scheduler, in a group commit, at a connection pool or in the
// database. A [Gate] moves that queue to the entrance, where other callers can pass it.
//
// # Quiet callers
//
// A caller's demand is the most requests that it has recently had in progress. It is quiet if another tenant, or
// another credential of its tenant, has four times as many.
//
// # The limit
//
// Group commits need concurrency, so a fixed limit would waste throughput. There is none until a quiet caller suffers:
//
//  1. To learn how long a kind of request should take, the gate lets the running requests finish, and runs one of the
//     quiet caller's alone. This is a probe. Probes take at most a twentieth of the time.
//  2. While the caller's requests take over 2.5 times as long, the gate lowers the number of requests that each
//     tenant may run. Below one, a tenant rests after each long request. A tenant's credentials take turns, and
//     quiet callers with few requests do not wait.
//  3. The limit rises while that caller's requests are fast, and ends when they stop.
//
// # Bounds
//
// The gate refuses nothing. Whatever a quiet caller does, the limit rises once throughput has fallen to an eighth, or
// a request has waited for ten seconds. If none of a tenant's requests ends for up to a second, they are blocked by
// something else, such as a lock or an outage, and no longer count.
package fairshare
