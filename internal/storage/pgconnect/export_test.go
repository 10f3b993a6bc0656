package pgconnect

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	BusyRequests = busyRequests
	BlockedAfter = blockedAfter
	BusyTrims    = busyTrims
)

// ManualTrim stops the group's timers, and returns the function that they would call.
func (g *Group) ManualTrim() func() {
	g.stop()
	g.running.Wait()
	return g.trim
}

// NeedsPing asks about a connection that has been idle for long.
func NeedsPing(conn *pgx.Conn) bool {
	return needsPing(context.Background(), pgxpool.ShouldPingParams{Conn: conn, IdleDuration: time.Hour})
}

// ShareForEver keeps requests from opening a second connection.
func (p *Pool) ShareForEver() { p.keeper.maxSharing = time.Hour }

// EndOverdraft does what trim would do much later.
func (g *Group) EndOverdraft() { g.endOverdraft(time.Now().Add(time.Hour)) }
