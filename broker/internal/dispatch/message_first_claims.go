package dispatch

// The first claim of a group with key or message delivery loads its open messages, in a transaction of its own. After a
// restart, thousands of idle groups would queue for connections ahead of those with work. So the long polls of a group
// without ready partitions make no claim until it is the group's turn, and may end empty before then.

// maxFirstClaims is how many first claims may be in progress before further groups are deferred.
const maxFirstClaims = 32

// firstClaims is guarded by Dispatcher.mu.
type firstClaims struct {
	running  int
	deferred []*ReadySet
}

// deferIfBusy puts a new set in line if too many are loading.
func (f *firstClaims) deferIfBusy(s *ReadySet) {
	m := s.messages
	if f.running >= maxFirstClaims && !m.hasClaimed && !m.hasWork && !m.deferred {
		m.deferred = true
		f.deferred = append(f.deferred, s)
	}
}

// begin notes a claim, and reports whether it is the set's first.
func (f *firstClaims) begin(m *messageSet) bool {
	if m.hasClaimed {
		return false
	}
	m.hasClaimed = true
	f.running++
	return true
}

// resume lets the long polls of a deferred set claim.
func (m *messageSet) resume() {
	if m.deferred {
		m.deferred, m.stale = false, true
	}
}

// firstClaimEnded returns the claims of the next sets in line. It is called with mu held.
func (d *Dispatcher) firstClaimEnded(s *ReadySet) (jobs []*Claim) {
	s.messages.resume()
	f := &d.firstClaims
	f.running--
	for f.running < maxFirstClaims && len(f.deferred) > 0 {
		next := f.deferred[0]
		f.deferred[0] = nil
		f.deferred = f.deferred[1:]

		next.messages.resume()
		jobs = append(jobs, d.dispatch(next)...)
	}
	return jobs
}
