package fairshare

import (
	"maps"
	"math/bits"
	"time"
)

const (
	// quietRatio is how many times a quiet caller's demand another caller has.
	quietRatio = 4
	// maxCallers bounds the tracked credentials, and maxCredentials those of one tenant. Further ones count as one.
	maxCallers     = 16_384
	maxCredentials = 1024
	// evictAfter is how long an idle caller is tracked.
	evictAfter = time.Minute
)

// Caller is the sender of a request.
type Caller struct {
	// Tenant is a UUID.
	Tenant [16]byte
	// Credential is the subject of the key or token. It may be empty.
	Credential string
}

// Kind is a class of requests that should take about equally long.
type Kind struct {
	name string
	size int
}

// KindOf classifies a request by its operation, which must come from a fixed set, and its size.
func KindOf(operation string, bytes int) Kind {
	return Kind{name: operation, size: bits.Len(uint(bytes) >> 12)}
}

// peak is the highest value of the current interval and the one before.
type peak struct {
	interval      int64
	current, last int
}

// note adds a value, and returns the peak.
func (p *peak) note(interval int64, value int) int {
	switch interval - p.interval {
	case 0:
	case 1:
		*p = peak{interval: interval, last: p.current}
	default:
		*p = peak{interval: interval}
	}
	p.current = max(p.current, value)
	return max(p.current, p.last)
}

// tenant is guarded by Gate.mu, as is all that it refers to.
type tenant struct {
	credentials map[string]*credential
	// open counts all requests in progress. busiest is the highest demand of a credential.
	open            int
	demand, busiest peak
	// running counts the requests that the limit applies to, and passing those of quiet callers that it does not.
	running, passing int
	waiting          line[*Ticket]
	// generation rises when the running requests stop counting. movedAt is when one last began or ended.
	generation int
	movedAt    time.Time
	// lastTook is how long the last one has run.
	lastTook time.Duration
	// restUntil delays the next request while the limit is below one.
	restUntil time.Time
}

// isBlocked reports whether the running requests wait for something other than each other.
func (t *tenant) isBlocked(now time.Time) bool {
	patience := min(max(2*t.lastTook, interval), maxDrain)
	return t.running > 0 && now.Sub(t.movedAt) >= patience
}

type credential struct {
	name      string
	tenant    *tenant
	open      int
	demand    peak
	usedAt    time.Time
	latencies map[Kind]*latency
}

// callers tracks the tenants and their credentials.
type callers struct {
	tenants map[[16]byte]*tenant
	count   int
	busiest peak
	sweptAt time.Time
}

// untracked stands for the tenants beyond maxCallers.
var untracked = [16]byte([]byte("untracked tenant"))

func (all *callers) find(caller Caller, now time.Time) *credential {
	if now.Sub(all.sweptAt) > evictAfter {
		all.sweep(now)
	}

	full := all.count >= maxCallers
	if full && all.tenants[caller.Tenant] == nil {
		caller.Tenant = untracked
	}
	t := all.tenants[caller.Tenant]
	if t == nil {
		t = &tenant{credentials: map[string]*credential{}}
		all.tenants[caller.Tenant] = t
	}

	if (full || len(t.credentials) >= maxCredentials) && t.credentials[caller.Credential] == nil {
		caller.Credential = ""
	}
	c := t.credentials[caller.Credential]
	if c == nil {
		c = &credential{name: caller.Credential, tenant: t, latencies: map[Kind]*latency{}}
		t.credentials[c.name] = c
		all.count++
	}
	c.usedAt = now
	return c
}

func (all *callers) sweep(now time.Time) {
	all.sweptAt, all.count = now, 0
	isIdle := func(_ string, c *credential) bool { return c.open == 0 && now.Sub(c.usedAt) > evictAfter }
	for id, t := range all.tenants {
		maps.DeleteFunc(t.credentials, isIdle)
		all.count += len(t.credentials)
		if len(t.credentials) == 0 {
			delete(all.tenants, id)
		}
	}
}

// add changes the number of a credential's requests in progress. It returns its demand, and whether that is quiet.
func (all *callers) add(c *credential, requests int, interval int64) (demand int, quiet bool) {
	t := c.tenant
	c.open += requests
	t.open += requests

	demand = c.demand.note(interval, c.open)
	tenantDemand := t.demand.note(interval, t.open)
	busiestCredential := t.busiest.note(interval, c.open)
	busiestTenant := all.busiest.note(interval, t.open)
	return demand, quietRatio*demand <= busiestCredential || quietRatio*tenantDemand <= busiestTenant
}
