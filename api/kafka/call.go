package kafka

import (
	"time"

	"github.com/google/uuid"

	"waggle/api/auth"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/fairshare"
)

// call describes the sender of one request.
type call struct {
	// tenant owns everything that the request names.
	tenant uuid.UUID
	// subject is that of the token, or empty without authentication.
	subject string
	// roles has every role without authentication.
	roles auth.Roles
	// grants add to the roles. They are empty in a request whose type declares no resource.
	grants grant.Set
	// clientID and host are untrusted text, for group descriptions and logs.
	clientID string
	host     string
	// arrived is when the request was read. gone is closed when its connection stops reading.
	arrived time.Time
	gone    <-chan struct{}
	// ticket is the request's share of the broker. It may be nil.
	ticket *fairshare.Ticket
	// conn holds what lasts as long as the connection.
	conn *conn
}

// may reports whether the sender has a role of that level.
func (c *call) may(level auth.Level) bool { return c.roles.May(level) }
