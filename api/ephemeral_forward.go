package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/api/internal/web"
	"waggle/feature"
	"waggle/feature/ephemeral"
)

const (
	ephemeralForwardTimeout = 5 * time.Second
	// The values of ForwardedHeader. A peer that gets awaitOnly responds when a pop is worthwhile, without messages.
	serveLocally, awaitOnly = "1", "await"
)

var (
	errForwardFailed = feature.Refuse(http.StatusServiceUnavailable, "ephemeral_forward_failed", "a peer broker did not respond, and may have applied the request; see `waggle mesh members`")
	errOwnerMoved    = feature.Refuse(http.StatusServiceUnavailable, "owner_moved", "the brokers disagree about the partition's owner; retry the request")

	// The peer has not applied the request in these cases either, so they have the same code.
	errPeerStarting = feature.Refuse(http.StatusServiceUnavailable, errOwnerMoved.Code,
		"the partition's owner is still starting; retry the request")
	errPeerRefused = feature.Refuse(http.StatusServiceUnavailable, errOwnerMoved.Code,
		"a peer's address leads to a broker that refuses this one; retry the request, or run `waggle doctor`")
)

// startupCodes are those with which a Startup refuses requests: starting, and waiting for the database.
var startupCodes = []string{"WG0001", "WG0007"}

// unlessStarting drops the error of a peer that is still starting, because such a peer holds no messages.
func unlessStarting(err error) error {
	if errors.Is(err, errPeerStarting) {
		return nil
	}
	return err
}

// forward repeats the request at a peer with the client's credentials, which the peer checks again.
func (e *ephemeralRequest) forward(ctx context.Context, peer ephemeral.Member, mode, query string, body []byte, response any) error {
	e.EndShare() // two brokers must not hold shares while they wait for each other's
	ctx, cancel := context.WithTimeout(ctx, ephemeralForwardTimeout)
	defer cancel()
	path := strings.Replace(e.Pattern, ":queue", url.PathEscape(e.name.Queue), 1)
	request, err := http.NewRequestWithContext(ctx, e.R.Method, peer.URL+path+"?"+query, bytes.NewReader(body))
	if err != nil {
		return errForwardFailed
	}
	request.Header = http.Header{
		ForwardedHeader: {mode}, "Authorization": e.R.Header["Authorization"],
		"X-Queen-Tenant": e.R.Header["X-Queen-Tenant"],
	}
	got, err := e.service.Cluster.Send(request)
	if err != nil {
		return errForwardFailed
	}
	defer got.Body.Close()
	content, err := io.ReadAll(io.LimitReader(got.Body, e.handlers.maxBodyBytes+64<<20))
	var refusal struct{ Error, Code string }
	switch {
	case err != nil:
	case got.StatusCode/100 == 2 && json.Unmarshal(content, response) == nil:
		return nil
	case got.StatusCode == http.StatusMisdirectedRequest:
		return errPeerRefused
	case got.StatusCode == http.StatusNotFound || json.Unmarshal(content, &refusal) != nil:
	case slices.Contains(startupCodes, refusal.Code):
		return errPeerStarting
	case refusal.Code != "":
		return feature.Refuse(got.StatusCode, refusal.Code, "%s", refusal.Error)
	}
	return errForwardFailed
}

// askPeers forwards a client's request to all other brokers and passes on their responses, one at a time.
func askPeers[T any](e *ephemeralRequest, each func(T)) error {
	var asking errgroup.Group
	var mu sync.Mutex
	for _, m := range e.service.Cluster.Members() {
		if m.Self || e.forwarded {
			continue
		}
		asking.Go(func() error {
			var response T
			err := e.forward(e.ctx, m, serveLocally, url.Values(e.query.query).Encode(), e.body, &response)
			mu.Lock()
			defer mu.Unlock()
			each(response)
			return unlessStarting(err)
		})
	}
	return asking.Wait()
}

// isForwarded reports whether a peer repeats a request for an ephemeral queue. That peer has checked the client's
// request by the rules of its own release, and adds fields.
func isForwarded(x *web.Exchange) bool {
	return strings.HasPrefix(x.Pattern, "/api/v1/ephemeral/") && x.R.Header.Get(ForwardedHeader) != ""
}
