package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// jobAudit checks a finished history. It reports only what no delay of a client, broker or network can explain, and
// gives each ack with an unknown outcome whichever outcome suits the brokers.
type jobAudit struct {
	*jobHistory
	holds []hold
	// earliestSettled is when each job can first have been settled. It lacks the jobs that were not.
	earliestSettled map[job]time.Duration
	violations      []string
}

// audit returns the broken guarantees.
func (h *jobHistory) audit() []string {
	a := &jobAudit{jobHistory: h, holds: h.holds(), earliestSettled: map[job]time.Duration{}}
	a.checkReceipts()
	a.checkCancellations()
	a.checkEndings()
	a.checkSettlements()
	a.checkIdentities()
	a.checkSettledStaysSettled()
	a.checkAlreadySettled()
	a.checkExclusive()
	a.checkOrder()
	a.checkInFlight()
	a.checkInFlightPerPartition()
	a.checkRate()
	return a.violations
}

func (a *jobAudit) report(format string, args ...any) {
	a.violations = append(a.violations, fmt.Sprintf(format, args...))
}

// checkReceipts compares the transactions with their pushes, which also decide the unknown outcomes.
func (a *jobAudit) checkReceipts() {
	unexplained := map[receipt]bool{}
	for _, r := range a.receipts {
		unexplained[r] = true
	}

	for _, lease := range a.leases {
		for i := range lease.acks {
			ack := &lease.acks[i]
			if !ack.inTransaction || ack.outcome == refused {
				continue
			}

			r := receipt{Job: ack.job, Lease: lease.id}
			switch {
			case unexplained[r]:
				ack.outcome = applied
			case ack.outcome == applied:
				a.report("not atomic: the transaction that completed %v has lost its push", ack.job)
			default:
				ack.outcome = refused
			}
			delete(unexplained, r)
		}
	}

	for r := range unexplained {
		a.report("not atomic: the rejected transaction of %v under lease %s has stored its push", r.Job, r.Lease)
	}
}

// checkSettlements finds lost jobs, and dead letters that do not match the acks.
func (a *jobAudit) checkSettlements() {
	letters := map[job]int{}
	for _, j := range a.deadLetters {
		letters[j]++
	}

	explained := map[job]bool{}
	for _, lease := range a.leases {
		for _, ack := range lease.acks {
			dead := letters[ack.job] > 0
			if ack.settles() && ack.deadLettered != dead {
				a.report("wrong dead letter: %v has %d after its %s ack", ack.job, letters[ack.job], ack.status)
			}
			if dead && ack.mayHaveDeadLettered() {
				explained[ack.job] = true
				a.noteSettlement(ack.job, ack.sent)
			}
			if !dead && ack.mayHaveCompleted() {
				a.noteSettlement(ack.job, ack.sent)
			}
		}
	}

	for j, count := range letters {
		if count > 1 || !explained[j] {
			a.report("wrong dead letter: %v has %d, which its acks do not explain", j, count)
		}
	}
	for j := range a.stored {
		_, settled := a.earliestSettled[j]
		if !settled && letters[j] == 0 {
			a.report("lost: %v was stored, and never settled", j)
		}
	}
}

func (a *jobAudit) noteSettlement(j job, at time.Duration) {
	earliest, found := a.earliestSettled[j]
	if !found || at < earliest {
		a.earliestSettled[j] = at
	}
}

func (a *jobAudit) checkIdentities() {
	for _, lease := range a.leases {
		seen := map[job]bool{}
		for i, j := range lease.jobs {
			if lease.messageIDs[i] != a.stored[j] {
				a.report("wrong message: %v was stored as %q and delivered as %q", j, a.stored[j], lease.messageIDs[i])
			}
			if seen[j] {
				a.report("wrong message: %v is twice in lease %s", j, lease.id)
			}
			seen[j] = true
		}
	}
}

// checkSettledStaysSettled requires every other lease of a job to end before the one that settled it began.
func (a *jobAudit) checkSettledStaysSettled() {
	settling := map[job]hold{}
	for _, h := range a.holds {
		if h.lease.settled(h.job) {
			settling[h.job] = h
		}
	}

	for _, h := range a.holds {
		last, found := settling[h.job]
		if !found || last.lease == h.lease {
			continue
		}
		if h.endedAfterStartOf(last) || h.lease.settled(h.job) {
			a.report("delivered again: lease %s settled %v, which lease %s had too", last.lease.id, h.job, h.lease.id)
		}
	}
}

// checkAlreadySettled finds a job in a pop that began after an ack had been told that the job was settled.
func (a *jobAudit) checkAlreadySettled() {
	told := map[job]time.Duration{}
	for _, lease := range a.leases {
		for _, ack := range lease.acks {
			earliest, found := told[ack.job]
			if ack.alreadySettled && (!found || ack.answered < earliest) {
				told[ack.job] = ack.answered
			}
		}
	}

	for _, h := range a.holds {
		answered, found := told[h.job]
		if found && h.lease.pop.sent > answered {
			a.report("delivered again: lease %s got %v after an ack had found it settled", h.lease.id, h.job)
		}
	}
}

// checkExclusive finds a job, or an ordered key, in two live leases.
func (a *jobAudit) checkExclusive() {
	bySubject := map[string][]hold{}
	for _, h := range a.holds {
		subject := "message " + h.job.String()
		if a.isOrdered(h.job) {
			subject = "key " + h.job.Series
		}
		bySubject[subject] = append(bySubject[subject], h)
	}

	for subject, holds := range bySubject {
		slices.SortFunc(holds, func(a, b hold) int { return cmp.Compare(a.from, b.from) })
		for i, first := range holds {
			for _, second := range holds[i+1:] {
				if !first.endedAfterStartOf(second) {
					break
				}
				if first.lease != second.lease && first.overlaps(second) {
					a.report("two live leases: %s was in %s and %s at %v",
						subject, first.lease.id, second.lease.id, second.from)
				}
			}
		}
	}
}

// checkOrder requires that each earlier job of a key is settled, or precedes the job in the same lease.
func (a *jobAudit) checkOrder() {
	for _, lease := range a.leases {
		perKey := map[string]int{}
		for i, j := range lease.jobs {
			if !a.isOrdered(j) {
				continue
			}

			perKey[j.Series]++
			if perKey[j.Series] == lease.perKey+1 {
				a.report("perKey exceeded: lease %s has more than %d of key %s", lease.id, lease.perKey, j.Series)
			}

			for earlier := (job{Series: j.Series}); earlier.Number < j.Number; earlier.Number++ {
				settled, found := a.earliestSettled[earlier]
				if found && settled < lease.pop.answered || slices.Contains(lease.jobs[:i], earlier) {
					continue
				}
				a.report("out of order: lease %s got %v before %v was settled", lease.id, j, earlier)
				break
			}
		}
	}
}

func (a *jobAudit) checkInFlight() {
	peak, at := peakInFlight(a.holds)
	if a.group.MaxInFlight > 0 && peak > a.group.MaxInFlight {
		a.report("maxInFlight exceeded: %d messages were leased at %v, of %d allowed", peak, at, a.group.MaxInFlight)
	}
}

func (a *jobAudit) checkInFlightPerPartition() {
	limit := a.group.MaxInFlightPerPartition
	if limit == 0 {
		return
	}

	byPartition := map[string][]hold{}
	for _, h := range a.holds {
		partition := a.partitions[h.job]
		byPartition[partition] = append(byPartition[partition], h)
	}
	for partition, holds := range byPartition {
		if peak, at := peakInFlight(holds); peak > limit {
			a.report("maxInFlightPerPartition exceeded: %d messages of %s were leased at %v", peak, partition, at)
		}
	}
}

// peakInFlight returns the largest number of messages that were certainly leased at one time.
func peakInFlight(holds []hold) (peak int, at time.Duration) {
	type change struct {
		at time.Duration
		by int
	}
	var changes []change
	for _, h := range holds {
		if h.from < h.until {
			changes = append(changes, change{h.from, 1}, change{h.until, -1})
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.by, b.by)) })

	leased := 0
	for _, c := range changes {
		leased += c.by
		if leased > peak {
			peak, at = leased, c.at
		}
	}
	return peak, at
}

func (a *jobAudit) checkRate() {
	if a.group.RatePerSecond == 0 {
		return
	}

	burst, during := peakBurst(a.leases, a.group.RatePerSecond)
	if burst > max(a.group.RatePerSecond, 1) {
		a.report("rate exceeded: %.1f deliveries beyond %g a second from %v to %v",
			burst, a.group.RatePerSecond, during.sent, during.answered)
	}
}

// peakBurst returns the most deliveries by which any period exceeded the rate. A period counts only the pops that
// began and ended within it.
func peakBurst(leases []*jobLease, rate float64) (peak float64, during span) {
	leases = slices.Clone(leases)
	slices.SortFunc(leases, func(a, b *jobLease) int { return cmp.Compare(a.pop.answered, b.pop.answered) })

	for _, first := range leases {
		delivered := 0
		for _, last := range leases {
			if last.pop.sent < first.pop.sent {
				continue
			}

			delivered += len(last.jobs)
			length := last.pop.answered - first.pop.sent + clockSlack
			if burst := float64(delivered) - rate*length.Seconds(); burst > peak {
				peak, during = burst, span{first.pop.sent, last.pop.answered}
			}
		}
	}
	return peak, during
}
