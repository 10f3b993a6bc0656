package api

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"waggle/broker"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
)

var longWaitID = fmt.Sprintf("%s is too long; use at most %d bytes", longpoll.IDHeader, longpoll.MaxIDBytes)

// registerWait lets the caller end a waiting pop that it has named, until release is called. It lengthens the pop's
// timeout where that is safe. It returns nil after refusing the request.
func (x *exchange) registerWait(request *broker.PopRequest) (release func()) {
	id := x.r.Header.Get(longpoll.IDHeader)
	if id == "" || !request.Wait || x.server.parts.Waits == nil {
		return func() {}
	}
	if len(id) > longpoll.MaxIDBytes {
		x.fail(http.StatusBadRequest, longWaitID, "")
		return nil
	}
	text := x.r.Header.Get(longpoll.TimeoutHeader)
	millis, err := strconv.ParseUint(text, 10, 32)
	if text != "" && err != nil {
		x.fail(http.StatusBadRequest, longpoll.TimeoutHeader+" must be a whole number of milliseconds", "")
		return nil
	}

	ctx, wait := x.server.parts.Waits.Begin(x.r.Context(), x.waitKey(id), x.filterNews(*request))
	x.r = x.r.WithContext(ctx)
	if wait.Long {
		longer := min(time.Duration(millis)*time.Millisecond, longpoll.MaxTimeout)
		request.Timeout = max(request.Timeout, x.withinToken(longer))
	}
	return wait.Close
}

// withinToken shortens a wait so that the caller's token can still end it.
func (x *exchange) withinToken(wait time.Duration) time.Duration {
	if x.identity == nil {
		return wait
	}
	left := x.server.parts.Auth.RenewWithin(x.identity)
	if left == 0 {
		return wait
	}
	return min(wait, left-time.Second)
}

// describeWait sets the response headers of a named pop.
func (x *exchange) describeWait(answer *broker.PopAnswer) {
	if answer == nil || longpoll.Ended(x.r.Context()) == nil {
		return
	}
	x.w.Header().Set(longpoll.WaitedHeader, strconv.FormatInt(answer.Waited.Milliseconds(), 10))
	if answer.NothingWaits {
		x.w.Header().Set(longpoll.ShareAcksHeader, "true")
	}
}

// filterNews returns a function that reports whether the group's filter is another than the caller knows. It may be
// called after the request has ended.
func (x *exchange) filterNews(request broker.PopRequest) func() bool {
	filters, ok := x.server.parts.Broker.(filterVersioner)
	reported := ok && x.acceptsCompact()
	known := x.r.Header.Get(filterhint.Header)
	return func() bool { return reported && filters.FilterVersion(&request) != known }
}

// waitKey ties an ID to the tenant and the credential. A refreshed token counts as the same if it has a subject.
func (x *exchange) waitKey(id string) longpoll.Key {
	tenant := x.tenant.String()
	switch {
	case x.identity == nil:
		return longpoll.KeyOf(id, tenant)
	case x.identity.Subject == "":
		return longpoll.KeyOf(id, tenant, x.r.Header.Get(authorizationHeader))
	default:
		return longpoll.KeyOf(id, tenant, strconv.FormatBool(x.hasKey()), x.identity.Tenant, x.identity.Subject)
	}
}

// endWait is POST /api/v1/pop/waits/:id/end. The response does not tell whether there was such a pop.
func (s *Server) endWait(x *exchange) {
	id := x.names[0]
	if len(id) > longpoll.MaxIDBytes {
		x.fail(http.StatusBadRequest, longWaitID, "")
		return
	}
	if s.parts.Waits != nil {
		s.parts.Waits.End(x.waitKey(id))
	}
	x.noContent()
}
