// Package routing holds the rules by which a client finds brokers, chooses one for a request, and leaves one that
// fails. docs/reference/failover.md describes them for users.
//
// A [Table] is a state machine without IO, clock or lock. Its owner reports what has happened, calls [Table.Tick], and
// carries out the returned [Work].
//
// # States of a route
//
//	                 a probe is answered
//	unproven --------------------------------> up <------------------+
//	(resolved and learned routes start here)    |                     | a probe is answered
//	                                            | a request fails,    |
//	             configured routes start up     | the broker says     |
//	                                            | it is unready, or   |
//	                                            | a check fails       |
//	                                            v                     |
//	                                   failing or silent -------------+
//
// Failing and silent are the two ways of being down. A failing route still responds, so it is a last resort. A silent
// one is so only if it is configured, because a learned address may by now belong to a foreign program.
//
// A list of brokers changes no state. It adds unproven routes, and causes probes and checks.
package routing
