package dispatch

// The first claim of a group with key or message delivery loads its open messages, in a transaction of its own. After a
// restart, thousands of idle groups would queue for connections ahead of those with work. So the long polls of a group
// without offers make no claim until it is the group's turn, and may end empty before then.

// maxFirstClaims is how many first claims may be in flight before further sets are deferred.
const maxFirstClaims = 32

// firstClaims has the first claims of all sets.
type firstClaims struct {
	inFlight int
	deferred []*messageMode
}

// firstClaim is the state of one set. It is never deferred once it has begun to claim or has had news.
type firstClaim struct {
	isDeferred, hasBegun, hasWork bool
}

func (m *messageMode) deferIfBusy() {
	all := &m.d.messages.firstClaims
	if all.inFlight >= maxFirstClaims && m.firstClaim == (firstClaim{}) {
		m.firstClaim.isDeferred = true
		all.deferred = append(all.deferred, m)
	}
}

func (m *messageMode) endDeferral() {
	if m.firstClaim.isDeferred {
		m.firstClaim.isDeferred = false
		m.hasNews = true
	}
}

// beginFirstClaim reports whether a new claim is the set's first.
func (m *messageMode) beginFirstClaim() bool {
	if m.firstClaim.hasBegun {
		return false
	}
	m.firstClaim.hasBegun = true
	m.d.messages.firstClaims.inFlight++
	return true
}

// endFirstClaim gives the next sets their turn.
func (m *messageMode) endFirstClaim() {
	m.endDeferral()
	all := &m.d.messages.firstClaims
	all.inFlight--

	for all.inFlight < maxFirstClaims && len(all.deferred) > 0 {
		next := all.deferred[0]
		all.deferred[0] = nil
		all.deferred = all.deferred[1:]

		next.endDeferral()
		next.set.dispatch()
	}
}
