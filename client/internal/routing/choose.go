package routing

import (
	"slices"
	"time"
)

// Wish says which route a request prefers.
type Wish struct {
	// Key, usually a queue's name, selects a broker. Without one, the routes keep their order.
	Key string
	// First is the Name of a route that takes precedence over Key, unless it is down and another is up.
	First string
	// IsSticky keeps First ahead until a request fails there. A broker that spools is not ready, but only it can keep
	// the order of the next messages.
	IsSticky bool
}

// tier ranks routes before any wish does. Lower is better.
type tier uint8

const (
	tierUp tier = iota
	tierResponding
	tierSilent
	tierUnusable
)

// rank orders the routes for one request.
type rank struct {
	tier    tier
	isFirst bool
	weight  uint64
}

func (a rank) beats(b rank) bool {
	if a.tier != b.tier {
		return a.tier < b.tier
	}
	if a.isFirst != b.isFirst {
		return a.isFirst
	}
	return a.weight > b.weight
}

// Choose returns the best route that the request has not tried, or nil.
func (t *Table) Choose(wish Wish, tried []*Route, now time.Time) *Route {
	key := hashOf(wish.Key)
	var best *Route
	bestRank := rank{tier: tierUnusable}

	for _, r := range t.routes {
		own := rank{tier: t.tierOf(r, now), isFirst: r.Name == wish.First}
		if own.tier == tierUnusable || slices.Contains(tried, r) {
			continue
		}
		if own.isFirst && wish.IsSticky && (r.health == up || r.isOnlyUnready) {
			own.tier = tierUp
		}
		if wish.Key != "" {
			own.weight = mix(r.hash ^ key)
		}
		if own.beats(bestRank) {
			best, bestRank = r, own
		}
	}

	if bestRank.tier != tierUp {
		t.hurryProbes(now)
	}
	return best
}

func (t *Table) tierOf(r *Route, now time.Time) tier {
	switch {
	case !r.IsTrusted(now):
		return tierUnusable
	case r.health == silent:
		return tierSilent
	case r.health == failing, t.isReplaced(r):
		return tierResponding
	default:
		return tierUp
	}
}

// isReplaced reports whether a configured route has an address that is up.
func (t *Table) isReplaced(r *Route) bool {
	if r.Origin != Configured {
		return false
	}

	return t.any(func(other *Route) bool {
		return other.Origin == Resolved && other.Seed == r && other.health == up
	})
}
