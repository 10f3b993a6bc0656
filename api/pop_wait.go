package api

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
)

var longWaitID = fmt.Sprintf("%s is too long; use at most %d bytes", longpoll.IDHeader, longpoll.MaxIDBytes)

// registerWait lets the caller end a waiting pop that it has named, until release is called. It lengthens the pop's
// timeout where that is safe. It returns nil after refusing the request.
func (s *consumerHandlers) registerWait(x *web.Exchange, request *broker.PopRequest) (release func()) {
	id := x.R.Header.Get(longpoll.IDHeader)
	if id == "" || !request.Wait {
		return func() {}
	}
	if len(id) > longpoll.MaxIDBytes {
		x.Fail(http.StatusBadRequest, longWaitID, "")
		return nil
	}
	text := x.R.Header.Get(longpoll.TimeoutHeader)
	millis, err := strconv.ParseUint(text, 10, 32)
	if text != "" && err != nil {
		x.Fail(http.StatusBadRequest, longpoll.TimeoutHeader+" must be a whole number of milliseconds", "")
		return nil
	}

	ctx, wait := s.waits.Begin(x.Context(), waitKey(x, id), s.filterNews(x, *request))
	x.R = x.R.WithContext(ctx)
	if wait.Long {
		longer := min(time.Duration(millis)*time.Millisecond, longpoll.MaxTimeout)
		request.Timeout = max(request.Timeout, s.withinToken(x, longer))
	}
	return wait.Close
}

// withinToken shortens a wait so that the caller's token can still end it.
func (s *consumerHandlers) withinToken(x *web.Exchange, wait time.Duration) time.Duration {
	if x.Identity == nil {
		return wait
	}
	left := s.auth.RenewWithin(x.Identity)
	if left == 0 {
		return wait
	}
	return min(wait, left-time.Second)
}

// describeWait sets the response headers of a named pop.
func describeWait(x *web.Exchange, answer *broker.PopAnswer) {
	if answer == nil || longpoll.Ended(x.Context()) == nil {
		return
	}
	x.W.Header().Set(longpoll.WaitedHeader, strconv.FormatInt(answer.Waited.Milliseconds(), 10))
	if answer.NothingWaits {
		x.W.Header().Set(longpoll.ShareAcksHeader, "true")
	}
}

// filterNews returns a function that reports whether the group's filter is another than the caller knows. It may be
// called after the request has ended.
func (s *consumerHandlers) filterNews(x *web.Exchange, request broker.PopRequest) func() bool {
	reported := acceptsCompact(x)
	known := x.R.Header.Get(filterhint.Header)
	return func() bool { return reported && s.plane.FilterVersion(&request) != known }
}

// waitKey ties an ID to the tenant and the credential. A refreshed token counts as the same if it has a subject.
func waitKey(x *web.Exchange, id string) longpoll.Key {
	tenant := x.Tenant.String()
	switch {
	case x.Identity == nil:
		return longpoll.KeyOf(id, tenant)
	case x.Identity.Subject == "":
		return longpoll.KeyOf(id, tenant, x.R.Header.Get(authorizationHeader))
	default:
		return longpoll.KeyOf(id, tenant, strconv.FormatBool(x.HasKey()), x.Identity.Tenant, x.Identity.Subject)
	}
}

// endWait is POST /api/v1/pop/waits/:id/end. The response does not tell whether there was such a pop.
func (s *consumerHandlers) endWait(x *web.Exchange) {
	id := x.Names[0]
	if len(id) > longpoll.MaxIDBytes {
		x.Fail(http.StatusBadRequest, longWaitID, "")
		return
	}
	s.waits.End(waitKey(x, id))
	x.NoContent()
}
