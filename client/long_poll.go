package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"waggle/client/internal/liveness"
	"waggle/client/internal/winddown"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/retry"
)

const (
	// longPollTimeout is below the 29 or 30 s that many proxies allow.
	longPollTimeout = 25 * time.Second
	// shortenFor is how long polls stay shorter after one was cut off.
	shortenFor = 10 * time.Minute
	// minCutOff is the age from which a failed poll may have met a proxy's timeout.
	minCutOff = 900 * time.Millisecond

	// endPause separates the requests that end a poll. endTimeout leaves time for another if one meets a frozen broker.
	endPause   = 50 * time.Millisecond
	endTimeout = 300 * time.Millisecond
)

// waitingPolls is shared, so that a process probes a broker once however many clients it has.
var waitingPolls liveness.Monitor

// longPoll is one attempt of a worker's waiting pop; see package longpoll.
type longPoll struct {
	id      string
	timeout time.Duration
	// responded is called when a response with messages begins.
	responded func()
}

func (p *longPoll) setHeaders(ctx context.Context, header http.Header) {
	header.Set(longpoll.IDHeader, p.id)
	header.Set(longpoll.TimeoutHeader, strconv.FormatInt(p.timeout.Milliseconds(), 10))
	if version := filterhint.Known(ctx); version != "" {
		header.Set(filterhint.Header, version)
	}
}

// attempt sends a request to one broker. The waiting pop of a worker lasts until the worker stops or the broker freezes.
func (c *Client) attempt(ctx context.Context, s *server, k call) (*answer, error) {
	stop := winddown.StopOf(ctx)
	if !k.waits || stop == nil {
		return c.tryWithToken(ctx, s, k)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	probe := func(ctx context.Context) bool { return c.allowsLongPolls(ctx, s) }
	target := liveness.Target{URL: s.base, HTTP: c.config.HTTP}
	release := waitingPolls.Watch(target, probe, func() { cancel(errFrozen) })
	defer release()

	poll := &longPoll{id: rand.Text(), timeout: s.pollLimit.timeout(), responded: release}
	if c.http.Timeout > 0 {
		poll.timeout = min(poll.timeout, c.http.Timeout/2)
	}
	detach := context.AfterFunc(stop, func() { c.endPoll(ctx, s, poll.id) })
	defer detach()

	k.poll = poll
	k.timeout += poll.timeout
	k.alive = 0
	began := time.Now()
	got, err := c.tryWithToken(ctx, s, k)
	if err != nil && ctx.Err() == nil && mayBeCutOff(err) {
		s.pollLimit.cutOffAfter(time.Since(began))
	}
	return got, err
}

// endPoll asks for the end of a poll until ctx ends with it.
func (c *Client) endPoll(ctx context.Context, s *server, id string) {
	for ctx.Err() == nil {
		end := call{method: http.MethodPost, path: longpoll.EndPath(id), timeout: endTimeout, wrote: &atomic.Int32{}}
		_, _ = c.tryWithToken(ctx, s, end) // only the poll's response shows success
		_ = retry.Sleep(ctx, endPause)
	}
}

// allowsLongPolls is a liveness.Probe. A proxy that does not know the path responds for the broker.
func (c *Client) allowsLongPolls(ctx context.Context, s *server) bool {
	got, err := c.try(ctx, s, call{method: http.MethodGet, path: "/health/live", timeout: longPollTimeout})
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.Status < http.StatusInternalServerError
	}
	return err == nil && !got.shortWaits
}

// mayBeCutOff reports whether a failure is one with which proxies end a request that takes too long.
func mayBeCutOff(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return true
	}
	fromGateway := refused.Status >= http.StatusBadGateway && refused.Reason == ""
	return fromGateway || refused.Status == http.StatusRequestTimeout
}

// pollLimit keeps the polls to one URL within the timeout of a proxy. The zero value knows of none.
type pollLimit struct{ last atomic.Pointer[cutOff] }

type cutOff struct {
	at    time.Time
	after time.Duration
}

func (l *pollLimit) cutOffAfter(waited time.Duration) {
	if waited >= minCutOff {
		l.last.Store(&cutOff{at: time.Now(), after: waited})
	}
}

func (l *pollLimit) timeout() time.Duration {
	last := l.last.Load()
	if last == nil || time.Since(last.at) > shortenFor {
		return longPollTimeout
	}
	return min(last.after/2, longPollTimeout)
}
