// Package router runs a client's routing.Table: it owns the clock, the connections of each route, and the requests in
// the background.
//
// One mutex guards the table, and is never held during IO. An idle router has a timer but no goroutine.
package router

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"waggle/client/internal/routing"
)

// Config describes a client's brokers, and how to reach them.
type Config struct {
	// URLs are the brokers' base URLs.
	URLs []*url.URL
	// Discovery allows resolved and learned routes. They also need HTTP to have an *http.Transport.
	Discovery bool
	// DownFor is routing.Config.DownFor.
	DownFor time.Duration
	// HTTP makes the requests of the configured routes.
	HTTP *http.Client
	// Token returns the current bearer token, or "".
	Token func() string
	// UserAgent is that of requests in the background.
	UserAgent string
	// Show returns a URL without its secrets.
	Show func(url string) string
	// Logger is told when a broker goes and returns. Nil means slog.Default().
	Logger *slog.Logger
	// IsAbandoned, if set, reports that no further request will come. The router then pauses itself.
	IsAbandoned func() bool
	// LookUp resolves a host name. Nil means the system's resolver.
	LookUp LookUp
}

// Router chooses the link for each request. It is safe for concurrent use.
type Router struct {
	config Config
	// transport is that of Config.HTTP, or nil if it cannot be copied for other addresses.
	transport  *http.Transport
	configured []*Link

	mu    sync.Mutex // guards the rest, and the unexported fields of links
	table *routing.Table
	links map[*routing.Route]*Link
	// timer calls tick at timerAt, which is zero while it is not set.
	timer   *time.Timer
	timerAt time.Time
	// background ends the requests in the background. It is nil before the first request, and after Pause.
	background context.Context
	cancel     context.CancelFunc
}

// New returns a router that does nothing until its first request.
func New(config Config) *Router {
	r := &Router{config: config, transport: transportOf(config.HTTP), links: map[*routing.Route]*Link{}}
	discovery := config.Discovery && r.transport != nil
	r.table = routing.New(routing.Config{URLs: config.URLs, Discovery: discovery, DownFor: config.DownFor}, time.Now())

	for _, route := range r.table.Routes() {
		r.configured = append(r.configured, r.linkOf(route))
	}
	return r
}

// Configured returns the links of Config.URLs, in order.
func (r *Router) Configured() []*Link { return r.configured }

// Choose returns the best link that a request has not tried, or nil.
func (r *Router) Choose(wish routing.Wish, tried []*Link) *Link {
	routes := make([]*routing.Route, len(tried))
	for i, link := range tried {
		routes[i] = link.route
	}

	r.mu.Lock()
	defer r.unlock()
	r.resume()

	route := r.table.Choose(wish, routes, time.Now())
	if route == nil {
		return nil
	}
	return r.linkOf(route)
}

// Failed takes the link down until it has answered a probe. responded says that the failure was a response.
func (r *Router) Failed(link *Link, responded bool, reason string) {
	r.mu.Lock()
	defer r.unlock()
	r.table.Failed(link.route, time.Now(), responded, reason)
}

// HasAlternative reports whether a request could go to another broker than the link's.
func (r *Router) HasAlternative(link *Link) bool {
	r.mu.Lock()
	defer r.unlock()
	return r.table.HasAlternative(link.route)
}

// Pause ends the work in the background, and closes the idle connections that the router has opened. The next request
// resumes it.
func (r *Router) Pause() {
	r.mu.Lock()
	defer r.unlock()
	if r.background == nil {
		return
	}

	r.cancel()
	r.background = nil
	if r.timer != nil {
		r.timer.Stop()
		r.timerAt = time.Time{}
	}
	for _, link := range r.links {
		link.release()
	}
}

// resume needs the lock.
func (r *Router) resume() {
	if r.background == nil {
		r.background, r.cancel = context.WithCancel(context.Background())
	}
}

// unlock sets the timer for what the table has planned meanwhile.
func (r *Router) unlock() {
	defer r.mu.Unlock()

	wakeAt := r.table.WakeAt()
	isCovered := !r.timerAt.IsZero() && !wakeAt.Before(r.timerAt)
	if r.background == nil || wakeAt.IsZero() || isCovered {
		return
	}

	r.timerAt = wakeAt
	if r.timer == nil {
		r.timer = time.AfterFunc(time.Until(wakeAt), r.tick)
		return
	}
	r.timer.Reset(time.Until(wakeAt))
}

func (r *Router) tick() {
	if r.config.IsAbandoned != nil && r.config.IsAbandoned() {
		r.Pause()
		return
	}

	for _, change := range r.startWork() {
		r.log(change)
	}
}

// startWork does or starts what is due, except for the log lines, which it returns.
func (r *Router) startWork() []routing.Change {
	r.mu.Lock()
	defer r.unlock()
	r.timerAt = time.Time{}
	if r.background == nil {
		return nil
	}

	work := r.table.Tick(time.Now())
	for _, probe := range work.Probes {
		go r.probe(r.background, r.linkOf(probe.Route), probe)
	}
	for _, route := range work.Lists {
		go r.list(r.background, r.linkOf(route), route.BrokerID())
	}
	for _, route := range work.Lookups {
		go r.lookUp(r.background, route)
	}
	for _, verdict := range work.Checked {
		r.linkOf(verdict.Route).endCheck(verdict.IsSilent)
	}
	for _, route := range work.Dropped {
		r.linkOf(route).release()
		delete(r.links, route)
	}
	return work.Changes
}

func (r *Router) log(change routing.Change) {
	logger := r.config.Logger
	if logger == nil {
		logger = slog.Default()
	}

	logger = logger.With("url", r.config.Show(change.Route.URL.String()))
	if change.Route.Dial.IsValid() {
		logger = logger.With("address", change.Route.Dial)
	}
	if change.Reason == "" {
		logger.WarnContext(context.Background(), "broker is available again")
		return
	}
	logger.WarnContext(context.Background(), "broker is unavailable", "reason", change.Reason)
}
