package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"waggle/client/internal/liveness"
	"waggle/client/internal/router"
	"waggle/client/internal/winddown"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/retry"
)

const (
	// endPause separates the requests that end a poll.
	endPause = 50 * time.Millisecond
	// endOverlap is when a second request joins a silent one, which may have met a frozen broker.
	endOverlap = 300 * time.Millisecond
	// endTimeout covers a TLS handshake with a distant broker.
	endTimeout = 2 * time.Second
)

// waitingPolls is shared, so that a process probes a broker once however many clients it has.
var waitingPolls liveness.Monitor

// longPoll is one attempt of a worker's waiting pop; see package longpoll.
type longPoll struct {
	id      string
	timeout time.Duration
	// responded is called when a response with messages begins.
	responded func()
	// token is the one that the poll was last sent with.
	token atomic.Pointer[string]
}

func (p *longPoll) setHeaders(ctx context.Context, header http.Header) {
	header.Set(longpoll.IDHeader, p.id)
	header.Set(longpoll.TimeoutHeader, strconv.FormatInt(p.timeout.Milliseconds(), 10))
	if version := filterhint.Known(ctx); version != "" {
		header.Set(filterhint.Header, version)
	}
}

// attempt sends a request to one broker. A worker's waiting pop ends if the worker stops or the broker freezes.
func (c *Client) attempt(ctx context.Context, s *router.Link, k call) (*answer, error) {
	stop := winddown.StopOf(ctx)
	if !k.waits || stop == nil {
		return c.tryWithToken(ctx, s, k)
	}

	winddown.PollsAt(ctx, &s.Distance)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	poll := &longPoll{id: rand.Text(), timeout: c.pollTimeout(s)}
	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	end := sync.OnceFunc(func() { go c.endPoll(waiting, s, poll) })
	detach := context.AfterFunc(stop, end)
	defer detach()

	release := waitingPolls.Watch(liveness.Target{URL: s.Name, HTTP: c.config.HTTP}, &liveness.Poll{
		Probe: func(ctx context.Context) bool { return c.allowsLongPolls(ctx, s) },
		End:   end,
		GiveUp: func(silent bool) {
			if silent {
				s.PollLimit.Silent()
			}
			cancel(router.ErrSilent)
		},
	})
	defer release()

	// The body has as much time as a short poll.
	bodyTimeout := k.timeout
	stalled := time.AfterFunc(bodyTimeout+liveness.MaxTimeout, func() { cancel(router.ErrSilent) })
	defer stalled.Stop()
	poll.responded = func() {
		release()
		stopWaiting()
		stalled.Reset(bodyTimeout)
	}

	k.poll = poll
	k.timeout += poll.timeout
	began := time.Now()
	got, err := c.tryWithToken(ctx, s, k)
	if err != nil && ctx.Err() == nil && mayBeCutOff(err) {
		s.PollLimit.CutOff(began)
	}
	return got, err
}

// popInProcess pops without HTTP. A worker's stop ends the wait, so the broker may lengthen it.
func (c *Client) popInProcess(ctx context.Context, r PopRequest) (*PopAnswer, error) {
	if stop := winddown.StopOf(ctx); stop != nil {
		ctx = longpoll.WithEnd(ctx, stop.Done())
	}
	return c.config.Direct.Pop(ctx, r)
}

// pollTimeout respects the limits of an application's own HTTP client.
func (c *Client) pollTimeout(s *router.Link) time.Duration {
	if transport, ok := c.http.Transport.(*http.Transport); ok && transport.MaxConnsPerHost > 0 {
		return 0
	}
	if c.http.Timeout > 0 {
		return min(s.PollLimit.Timeout(), c.http.Timeout/2)
	}
	return s.PollLimit.Timeout()
}

// endPoll asks for the end of a poll until ctx ends with it.
func (c *Client) endPoll(ctx context.Context, s *router.Link, poll *longPoll) {
	var requests sync.WaitGroup
	defer requests.Wait()

	for ctx.Err() == nil {
		if token := poll.token.Load(); token != nil {
			end := call{method: http.MethodPost, path: longpoll.EndPath(poll.id), timeout: endTimeout, token: *token}
			running, finish := context.WithCancel(ctx)
			requests.Go(func() {
				defer finish()
				_, _ = c.try(ctx, s, end) // only the poll's response shows success
			})
			_ = retry.Sleep(running, endOverlap)
		}
		_ = retry.Sleep(ctx, endPause)
	}
}

func (c *Client) allowsLongPolls(ctx context.Context, s *router.Link) bool {
	got, err := c.try(ctx, s, call{method: http.MethodGet, path: "/health/live", timeout: liveness.MaxTimeout})
	return err == nil && got.longWaits
}

// mayBeCutOff reports whether a failure is one with which proxies end a request that takes too long.
func mayBeCutOff(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return !errors.Is(err, router.ErrSilent)
	}
	fromGateway := refused.Status >= http.StatusBadGateway && refused.Reason == ""
	return fromGateway || refused.Status == http.StatusRequestTimeout
}
