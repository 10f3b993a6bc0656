package routing

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"net/url"
	"time"
)

// Origin says how a client came to know a route.
type Origin uint8

// The origins of routes.
const (
	// Configured is a URL of the client.
	Configured Origin = iota
	// Resolved is one of the addresses of a configured name.
	Resolved
	// Learned is a broker from a list.
	Learned
)

type health uint8

const (
	unproven health = iota
	up
	failing
	silent
)

// Route is one way to a broker. Its exported fields never change; the others belong to the Table.
type Route struct {
	// Origin says where the route comes from.
	Origin Origin
	// URL is the base of its requests. It can have a password.
	URL *url.URL
	// Dial is the address to connect to instead of the URL's, or the zero value.
	Dial netip.AddrPort
	// Name tells the route from the others of its table. It can have a password.
	Name string
	// Seed is the configured route from which this one descends, or this one.
	Seed *Route

	health health
	// isOnlyUnready says that the route is down because of a probe's answer, and that nothing has failed there since.
	isOnlyUnready bool
	// wasReported says that the last log line called the route unavailable.
	wasReported bool
	heardAt     time.Time
	// mayBeOld says that its last response lacked Waggle-Brokers.
	mayBeOld  bool
	downSince time.Time

	// broker is the advertised URL of the route's broker, or Name while that is not known. hash is its hash.
	broker string
	hash   uint64
	// isDirect says that the route ends at that broker itself.
	isDirect bool

	probing  probeState
	listing  listState
	watching watchState
	// lookUpAt is when the name of a configured route is next resolved. It is zero for never, and during a lookup.
	lookUpAt time.Time
}

func newRoute(origin Origin, base *url.URL, dial netip.AddrPort, seed *Route) *Route {
	r := &Route{Origin: origin, URL: base, Dial: dial, Name: base.String()}
	r.Seed = cmp.Or(seed, r)
	if dial.IsValid() {
		r.Name += " at " + dial.String()
	}

	r.setBroker(r.Name)
	return r
}

func (r *Route) setBroker(name string) {
	r.broker = name
	r.hash = hashOf(name)
}

// BrokerID returns the ID that the broker of a learned route has shown, and "" for other routes. The caller must hold
// whatever guards the Table.
func (r *Route) BrokerID() string { return r.probing.provenID }

// MayBeOld reports whether the route's broker may be too old to tell outcomes. The caller must hold whatever guards the
// Table.
func (r *Route) MayBeOld() bool { return r.mayBeOld }

// IsTrusted reports whether the route may be sent private data. The caller must hold whatever guards the Table.
func (r *Route) IsTrusted(now time.Time) bool {
	switch r.Origin {
	case Learned:
		return (r.health == up || r.health == failing) && now.Before(r.probing.trustedUntil)
	case Resolved:
		return r.health != unproven
	default:
		return true
	}
}

func (r *Route) isUp(now time.Time) bool { return r.health == up && r.IsTrusted(now) }

func hashOf(text string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(text)) // it never fails
	return hash.Sum64()
}

// mix spreads FNV's weak high bits: similar URLs and keys would otherwise rank alike.
func mix(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}
