package routing

import (
	"net/netip"
	"net/url"
	"slices"
	"time"
)

// maxFound bounds the routes that are not configured.
const maxFound = 128

// Config describes a client's brokers.
type Config struct {
	// URLs are the configured routes, in order.
	URLs []*url.URL
	// Discovery allows resolved and learned routes.
	Discovery bool
	// DownFor is the delay of the first probe after a server error, and the longest one between probes.
	DownFor time.Duration
}

// Table holds the routes of a client. It is not safe for concurrent use.
type Table struct {
	config Config
	// routes has the configured routes in order, each followed by its resolved ones, and then the learned ones.
	routes []*Route
	// refreshAt is when some route is next asked for the list. It is zero until a list has been taken.
	refreshAt time.Time
	// work collects what the next Tick returns.
	work Work
	// wakeAt is the earliest time at which a Tick may have work. It is zero for never.
	wakeAt time.Time
}

// Work is what the owner of a Table must do.
type Work struct {
	// Probes are to be sent, and each reported to Probed.
	Probes []Probe
	// Lists are to be asked for the list of brokers, and each reported to Listed or ListFailed.
	Lists []*Route
	// Lookups are to have their host names resolved, and each reported to LookedUp.
	Lookups []*Route
	// Checked are the routes whose check for silence has ended.
	Checked []Verdict
	// Changes are to be logged.
	Changes []Change
	// Dropped are routes that get no further request.
	Dropped []*Route
}

// Change says that a route has gone down or has returned.
type Change struct {
	// Route is the one that has changed.
	Route *Route
	// Reason says why it went down. It is empty for a return.
	Reason string
}

// New returns a table in which the configured routes are up.
func New(config Config, now time.Time) *Table {
	t := &Table{config: config}
	for _, base := range config.URLs {
		r := newRoute(Configured, base, netip.AddrPort{}, nil)
		r.health = up
		if config.Discovery && !isAddress(base.Hostname()) {
			r.lookUpAt = now
			t.wakeBy(now)
		}
		t.routes = append(t.routes, r)
	}
	return t
}

// Routes returns all routes. The slice is valid until the next call of another method.
func (t *Table) Routes() []*Route { return t.routes }

// WakeAt returns when Tick must next be called, or the zero time if nothing is pending. Any other method can change it.
func (t *Table) WakeAt() time.Time { return t.wakeAt }

func (t *Table) wakeBy(at time.Time) {
	if t.wakeAt.IsZero() || at.Before(t.wakeAt) {
		t.wakeAt = at
	}
}

// isDue reports whether a time has come, and otherwise plans a Tick for it. The zero time never comes.
func (t *Table) isDue(at, now time.Time) bool {
	if at.IsZero() {
		return false
	}
	if now.Before(at) {
		t.wakeBy(at)
		return false
	}
	return true
}

// Tick returns the work that is due.
func (t *Table) Tick(now time.Time) Work {
	t.wakeAt = time.Time{}
	t.dropForgotten(now)
	t.planRefresh(now)

	for _, r := range t.routes {
		t.tickCheck(r, now)
	}
	for _, r := range t.routes {
		t.tickProbe(r, now)
		t.tickList(r, now)
		if t.isDue(r.lookUpAt, now) {
			r.lookUpAt = time.Time{}
			t.work.Lookups = append(t.work.Lookups, r)
		}
	}

	work := t.work
	t.work = Work{}
	return work
}

// Failed notes that a request has failed on the route. responded says that the failure was a response.
func (t *Table) Failed(r *Route, now time.Time, responded bool, reason string) {
	if len(t.routes) == 1 {
		return // requests have no choice, so probes would gain nothing
	}

	wasUp := r.health == up
	r.health, r.isOnlyUnready = silent, false
	if responded {
		r.health = failing
	}
	if !wasUp {
		return
	}

	r.downSince = now
	t.planFirstProbe(r, now)
	if t.HasAlternative(r) {
		r.wasReported = true
		t.work.Changes = append(t.work.Changes, Change{Route: r, Reason: reason})
		t.wakeBy(now)
	}
}

// HasAlternative reports whether a request could go to another broker than the route's.
func (t *Table) HasAlternative(r *Route) bool {
	return t.any(func(other *Route) bool { return isAlternative(other, r) })
}

func isAlternative(other, r *Route) bool { return other.health != unproven && other.broker != r.broker }

func (t *Table) any(matches func(*Route) bool) bool { return slices.ContainsFunc(t.routes, matches) }

// add inserts an unproven route, which is probed at once. It does nothing if the table is full.
func (t *Table) add(r *Route, position int, now time.Time) {
	if len(t.routes) >= len(t.config.URLs)+maxFound {
		return
	}

	t.routes = slices.Insert(t.routes, position, r)
	t.probeNow(r, now)
}

func (t *Table) drop(shouldDrop func(*Route) bool) {
	t.routes = slices.DeleteFunc(t.routes, func(r *Route) bool {
		if !shouldDrop(r) {
			return false
		}
		t.work.Dropped = append(t.work.Dropped, r)
		return true
	})
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
