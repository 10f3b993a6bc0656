package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/lib/fairshare"
)

// takesTurns reports whether requests of a type wait at the gate. Those that keep a session or a group alive do not.
func takesTurns(key kmsg.Key) bool {
	switch key {
	case kmsg.ApiVersions, kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.LeaveGroup:
		return false
	case kmsg.OffsetCommit: // heartbeats share its connection
		return false
	default:
		return !isSASL(key)
	}
}

// enterGate waits for a request's turn. Only the reader calls it, so no request waits for a later one's share.
func (c *conn) enterGate(ctx context.Context, request *started, key kmsg.Key, size int) (err error) {
	mayWait := c.behindPoll > 0 && c.behindPoll <= c.unfinished.Load()
	switch {
	case longPolls(key):
		c.behindPoll = 1
	case mayWait:
		c.behindPoll++
	default:
		c.behindPoll = 0
	}
	if !takesTurns(key) {
		return nil
	}

	caller := fairshare.Caller{Tenant: c.session.tenant, Credential: c.session.subject}
	request.ticket, err = c.server.config.Gate.Enter(ctx, caller, fairshare.KindOf(key.Name(), size))
	if err != nil {
		return &closeError{reason: closedShutdown}
	}
	if mayWait { // responses are in order, so this one would hold its share until the wait ends
		request.ticket.Leave()
	}
	return nil
}

// slowWrite is a time in which a socket accepts a response, unless its client is not reading.
const slowWrite = 5 * time.Millisecond

// leaveGate ends a finished request's share. Time that it has waited for its own client is no sign of load.
func (c *conn) leaveGate(request *started) {
	if c.slowWriteAt.After(request.received) {
		request.ticket.Leave()
		return
	}
	request.ticket.Done()
}
