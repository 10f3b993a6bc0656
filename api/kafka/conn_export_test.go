package kafka

import (
	"context"
	"net"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
)

// Sender is who a request comes from.
type Sender struct {
	Tenant  uuid.UUID
	Subject string
	Roles   auth.Roles
}

// StubHandler stands in for the handlers. It runs when a request has been read, and its result when it is its turn.
type StubHandler func(context.Context, Sender, kmsg.Request) (finish func() (response kmsg.Response, closes bool))

// StartStub is Start without a database. handler serves Produce, Fetch, JoinGroup and Heartbeat.
func StartStub(config Config, listener net.Listener, handler StubHandler) *Server {
	s, ctx := newServer(config)
	s.apis = map[int16]api{}
	s.add(handle(kmsg.ApiVersions, 0, 3, s.apiVersions))
	s.add(saslAPIs()...)

	start := func(ctx context.Context, c *call, request kmsg.Request) pending {
		finish := handler(ctx, Sender{Tenant: c.tenant, Subject: c.subject, Roles: c.roles}, request)
		return func() reply {
			response, closes := finish()
			return reply{response: response, closes: closes}
		}
	}
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.JoinGroup, kmsg.Heartbeat} {
		s.add(api{key: key, min: 0, max: 4, start: start})
	}

	s.listen(ctx, listener)
	return s
}
