// Package connshare divides a PostgreSQL server's connections between the brokers of a cluster.
//
// The brokers do not negotiate. Each reads the same Census from the database and computes the same shares. A Divider
// repeats that whenever the registry changes. Correctness does not depend on the result: if two brokers disagree, the
// server may refuse a connection, and the request waits for another.
package connshare

const (
	// Minimum is the smallest share: a connection for each of the four pools, and the leader session.
	Minimum = 5
	// leaderExtra is set aside for the leader's background jobs and its outbox notifications.
	leaderExtra = 3
)

// Census describes the server's limit and the live brokers.
type Census struct {
	// Allowed is the lowest of the limits of the server, the database and the role.
	Allowed int
	// Free is how many more connections those limits admit now.
	Free int
	// Dividing counts the brokers that take a share.
	Dividing int
	// Fixed is the sum of the connections of the remaining brokers, whose settings decide their number.
	Fixed int
	// Largest is the highest number in that sum.
	Largest int
	// Joining counts the brokers that registered so recently that their peers may not have made room yet.
	Joining int
}

// Budget returns how many connections the brokers use together. It leaves a fifth to other clients.
func (c Census) Budget() int { return c.Allowed - c.Allowed/5 }

// Needed returns the fewest connections that the brokers need together.
func (c Census) Needed() int { return c.Fixed + c.Dividing*Minimum }

// Fits reports whether the budget covers what the brokers need.
func (c Census) Fits() bool { return c.Needed() <= c.Budget() }

// AllowedFor returns a limit whose budget is at least the given number of connections.
func AllowedFor(needed int) int { return needed + needed/4 }

// Share returns the connections of one dividing broker. It is Minimum if the brokers do not fit.
func (c Census) Share(leads bool) int {
	spare := max(c.Budget()-c.Needed(), 0)
	extra := min(spare, leaderExtra)

	share := Minimum + (spare-extra)/max(c.Dividing, 1)
	if leads {
		share += extra
	}
	return share
}

// HasRoom reports whether another broker should register now. Peers give up connections only after a broker has
// registered, so many that start together would fill the server. Waiting does not help if none is joining.
func (c Census) HasRoom() bool {
	margin := c.Allowed / 10
	return c.Joining == 0 || (c.Joining+1)*Minimum+margin <= c.Free
}
