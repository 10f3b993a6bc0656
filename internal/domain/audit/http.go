package audit

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strings"
)

// ForwardedForHeader is where proxies name the client.
const ForwardedForHeader = "X-Forwarded-For"

type viaKey struct{}

// Through marks the context of a request that another interface of this process sends to the HTTP API. Unlike a
// header, a client cannot set it.
func Through(ctx context.Context, via Via) context.Context {
	return context.WithValue(ctx, viaKey{}, via)
}

// Sender describes the sender of a request, except for its subject. A mark from Through replaces via.
func Sender(r *http.Request, via Via) Actor {
	marked, _ := r.Context().Value(viaKey{}).(Via)
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		host = r.RemoteAddr
	}

	forwardedFor := strings.Join(r.Header[ForwardedForHeader], ", ")
	return Actor{Address: host, ForwardedFor: forwardedFor, Via: cmp.Or(marked, via)}
}
