package routing

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"time"
)

const (
	// minListGap separates a route's requests for the list, and refreshEvery is how often an unchanged one is read.
	minListGap   = 250 * time.Millisecond
	refreshEvery = 5 * time.Second
	// indirectFor is how long a route that is not direct stays unasked.
	indirectFor = 5 * time.Minute
	// forgetAfter is how long a learned route that is down stays after its broker has left the list.
	forgetAfter = 10 * time.Minute
	lookUpEvery = 30 * time.Second
)

type listState struct {
	// version is the route's last header Waggle-Brokers.
	version string
	// isWanted asks for the list, once notBefore has passed and no request for it runs.
	isWanted  bool
	notBefore time.Time
	isRunning bool
	askedAt   time.Time

	// member is what the last list with the route's broker said, and challenge is that list's.
	member    member
	challenge string
	// unlistedSince is zero while the lists have the broker.
	unlistedSince time.Time
}

func (t *Table) takeVersion(r *Route, version string, now time.Time) {
	if version == r.listing.version || !t.config.Discovery {
		return
	}

	r.listing.version = version
	if version != "" && !r.listing.isWanted {
		r.listing.isWanted = true
		t.wakeBy(now)
	}
}

// planRefresh takes turns among the routes, so that a broker which sees only a part of the cluster hides nothing.
func (t *Table) planRefresh(now time.Time) {
	if !t.isDue(t.refreshAt, now) {
		return
	}
	t.refreshAt = now.Add(refreshEvery)
	t.wakeBy(t.refreshAt)

	var next *Route
	for _, r := range t.routes {
		canList := r.isDirect && r.listing.version != "" && t.tierOf(r, now) <= tierResponding
		if canList && (next == nil || r.listing.askedAt.Before(next.listing.askedAt)) {
			next = r
		}
	}
	if next != nil {
		next.listing.isWanted = true
	}
}

func (t *Table) tickList(r *Route, now time.Time) {
	l := &r.listing
	if !l.isWanted || l.isRunning || t.tierOf(r, now) > tierResponding {
		return
	}
	if now.Before(l.notBefore) {
		t.wakeBy(l.notBefore)
		return
	}

	l.isWanted, l.isRunning = false, true
	l.askedAt = now
	l.notBefore = now.Add(minListGap)
	t.work.Lists = append(t.work.Lists, r)
}

// ListFailed notes that the route has not responded with a list, but may do so later. responded says that it has
// responded at all.
func (t *Table) ListFailed(r *Route, responded bool, now time.Time) {
	r.listing.isRunning = false
	r.listing.isWanted = !r.isDirect // the direct routes take turns anyway
	r.listing.notBefore = now.Add(refreshEvery)
	t.wakeBy(now)

	if !responded && r.health == up {
		t.Doubt(r, now)
	}
}

// Listed takes the list that a route has responded with. An empty one stands for a route that gives none.
func (t *Table) Listed(r *Route, list List, c Connection, now time.Time) {
	r.listing.isRunning = false
	t.wakeBy(now)

	if r.Origin != Learned && !t.identify(r, list, c, now) || len(list.members) == 0 {
		return
	}
	if t.refreshAt.IsZero() {
		t.contactConfigured(now)
	}
	t.refreshAt = now.Add(refreshEvery)

	for _, known := range t.routes {
		t.takeHint(known, list, now)
	}
	for _, peer := range list.members {
		t.learn(r.Seed, peer, list.challenge, now)
	}
}

// identify notes which broker a configured or resolved route leads to, and reports whether it is direct.
func (t *Table) identify(r *Route, list List, c Connection, now time.Time) bool {
	wasDirect := r.isDirect
	r.isDirect = r.URL.Path == "" && list.endsAtSelf(c)
	if !r.isDirect {
		r.setBroker(r.Name)
		r.listing.version = "" // the next header has it asked again
		// A broker has no list while it runs an earlier release, or has started without its database.
		if !wasDirect {
			r.listing.notBefore = now.Add(indirectFor)
		}
		return false
	}

	self, _ := list.self()
	r.setBroker(self.URL)
	t.drop(func(other *Route) bool { return other.Origin == Learned && other.broker == self.URL })
	return true
}

// contactConfigured finds out which brokers the other URLs lead to. Two routes to a frozen one would cost two pauses.
func (t *Table) contactConfigured(now time.Time) {
	for _, r := range t.routes {
		if r.Origin == Configured && r.heardAt.IsZero() && r.health == up {
			t.Doubt(r, now)
		}
	}
}

// takeHint compares a route with what a list says about its broker.
func (t *Table) takeHint(r *Route, list List, now time.Time) {
	l := &r.listing
	at := slices.IndexFunc(list.members, func(m member) bool { return m.URL == r.broker })
	if at < 0 && !r.isDirect {
		return
	}

	wasReady := l.member.Ready && l.unlistedSince.IsZero()
	previousID := l.member.ID
	if at >= 0 {
		l.member, l.challenge = list.members[at], list.challenge
		l.unlistedSince = time.Time{}
	} else if l.unlistedSince.IsZero() {
		l.unlistedSince = now
	}

	isReady := at >= 0 && l.member.Ready
	isProven := r.Origin != Learned || l.member.ID == r.probing.provenID
	switch {
	case r.health != up:
		if isReady && (!wasReady || l.member.ID != previousID) {
			t.probeNow(r, now)
		}
	case !isReady || !isProven:
		t.Doubt(r, now)
	case r.Origin == Learned:
		r.probing.trustedUntil = now.Add(trustFor)
	}
}

// learn adds a route to the peer, unless there is one or it would change the scheme.
func (t *Table) learn(seed *Route, peer member, challenge string, now time.Time) {
	if peer.scheme != seed.URL.Scheme || t.any(func(r *Route) bool { return r.standsFor(peer) }) {
		return
	}

	host := peer.host
	var dial netip.AddrPort
	address, err := netip.ParseAddr(host)
	if err == nil && peer.scheme == "https" && !isAddress(seed.URL.Hostname()) {
		host = seed.URL.Hostname() // the certificate must have this name
		dial = netip.AddrPortFrom(address, peer.port)
	}

	base := &url.URL{Scheme: peer.scheme, Host: net.JoinHostPort(host, strconv.Itoa(int(peer.port)))}
	r := newRoute(Learned, base, dial, seed)
	r.setBroker(peer.URL)
	r.isDirect = true
	r.listing.member, r.listing.challenge = peer, challenge
	t.add(r, len(t.routes), now)
}

// standsFor reports whether the peer needs no other route. A name of the client's own can fail while the peer lives.
func (r *Route) standsFor(peer member) bool {
	host := r.URL.Hostname()
	isOwnName := r.Origin == Configured && !isAddress(host) && host != peer.host
	return r.broker == peer.URL && (!isOwnName || r.health != silent)
}

func (t *Table) dropForgotten(now time.Time) {
	t.drop(func(r *Route) bool {
		since := r.listing.unlistedSince
		return r.Origin == Learned && r.health != up && !since.IsZero() && now.Sub(since) >= forgetAfter
	})
}

// LookedUp takes the addresses of a configured route's name. Without any, the earlier ones stay.
func (t *Table) LookedUp(seed *Route, addresses []netip.AddrPort, now time.Time) {
	seed.lookUpAt = now.Add(lookUpEvery)
	t.wakeBy(now)
	if len(addresses) == 0 {
		return
	}

	// A host with an address of each family is one broker.
	isV4 := addresses[0].Addr().Is4()
	isOtherFamily := func(a netip.AddrPort) bool { return a.Addr().Is4() != isV4 }
	addresses = slices.DeleteFunc(slices.Clone(addresses), isOtherFamily)
	if len(addresses) == 1 {
		addresses = nil
	}

	isOwn := func(r *Route) bool { return r.Origin == Resolved && r.Seed == seed }
	t.drop(func(r *Route) bool { return isOwn(r) && !slices.Contains(addresses, r.Dial) })
	for _, address := range addresses {
		if !t.any(func(r *Route) bool { return isOwn(r) && r.Dial == address }) {
			t.add(newRoute(Resolved, seed.URL, address, seed), slices.Index(t.routes, seed)+1, now)
		}
	}
}
