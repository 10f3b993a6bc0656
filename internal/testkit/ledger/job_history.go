package ledger

import (
	"slices"
	"time"

	"waggle/client"
)

// clockSlack allows for the difference between the database's wall clock and this process's monotonic one.
const clockSlack = 20 * time.Millisecond

// span holds the times, since the start of the run, at which a request was sent and its response had arrived. A
// request with a known outcome took effect between them. One with an unknown outcome can also take effect later.
type span struct{ sent, answered time.Duration }

// outcome is what a client knows of its ack.
type outcome int

const (
	unknown outcome = iota
	applied
	refused
)

// job identifies a message, and is its payload. The numbers of a series count from 0 in the order of the pushes.
type job struct {
	// Series is the message's key, unless Keyless is set.
	Series  string `json:"series"`
	Number  int    `json:"number"`
	Keyless bool   `json:"keyless"`
}

func (j job) String() string { return transactionOf(j.Series, j.Number) }

// jobHistory is what the clients of one group with key or message delivery have seen.
type jobHistory struct {
	group JobGroup
	// stored holds the message ID of each acknowledged push.
	stored map[job]string
	leases []*jobLease
	// partitions holds the partition of each delivered job.
	partitions map[job]string
	cancels    []jobCancel
	// endings is read after the run, if the group is Controlled.
	endings map[job]jobEnding

	// deadLetters and receipts are read after the run. A receipt is pushed in the transaction that completes its job.
	deadLetters []job
	receipts    []receipt
}

// receipt is a job and the lease under which a transaction completed it.
type receipt struct {
	Job   job    `json:"job"`
	Lease string `json:"lease"`
}

// jobLease is a pop with messages, and what its consumer did with them.
type jobLease struct {
	id     string
	pop    span
	perKey int
	// expires is a time before which the lease cannot have expired.
	expires time.Duration
	// jobs are in the order of the response, and messageIDs has the same indexes.
	jobs       []job
	messageIDs []string
	acks       []jobAck
}

type jobAck struct {
	span
	job           job
	status        client.AckStatus
	outcome       outcome
	inTransaction bool
	// deadLettered is set if the response said so.
	deadLettered bool
	// alreadySettled is set if the response said that an earlier ack, of any lease, had settled the job.
	alreadySettled bool
}

// settles reports whether the ack has certainly settled its job.
func (a jobAck) settles() bool {
	return a.outcome == applied && (a.status == client.Completed || a.deadLettered)
}

// mayHaveCompleted reports whether the ack can have completed its job.
func (a jobAck) mayHaveCompleted() bool {
	return a.status == client.Completed && a.outcome != refused
}

// mayHaveDeadLettered reports whether the ack can have dead-lettered its job.
func (a jobAck) mayHaveDeadLettered() bool {
	if a.outcome == unknown {
		return a.status == client.DeadLetter || a.status == client.AckFailed
	}
	return a.deadLettered
}

// hold bounds the time for which a lease held a job. The hold began no later than from, and ended no earlier than
// until. After a slow response, until can be the earlier of the two.
type hold struct {
	lease       *jobLease
	job         job
	from, until time.Duration
}

// endedAfterStartOf reports whether h certainly ended after other had begun.
func (h hold) endedAfterStartOf(other hold) bool { return h.until > other.from }

// overlaps reports whether neither hold can have ended before the other began.
func (h hold) overlaps(other hold) bool {
	return h.endedAfterStartOf(other) && other.endedAfterStartOf(h)
}

// holds returns the holds of all leases.
func (h *jobHistory) holds() []hold {
	var holds []hold
	for _, lease := range h.leases {
		for _, j := range lease.jobs {
			holds = append(holds, hold{lease: lease, job: j, from: lease.pop.answered, until: h.heldUntil(lease, j)})
		}
	}
	return holds
}

// heldUntil returns the earliest time at which the lease can have let go of the job.
func (h *jobHistory) heldUntil(lease *jobLease, j job) time.Duration {
	until := lease.expires - clockSlack
	for _, ack := range lease.acks {
		returnsIt := h.isOrdered(j) && ack.status != client.Completed &&
			ack.job.Series == j.Series && ack.job.Number < j.Number
		if ack.job == j || returnsIt {
			until = min(until, ack.sent)
		}
	}

	// Stale leases are rejected, so an applied ack proves that the hold had lasted.
	for _, ack := range lease.acks {
		if ack.job == j && ack.outcome == applied {
			until = max(until, ack.sent)
		}
	}
	return until
}

// isOrdered reports whether the group keeps the job in order with the others of its series.
func (h *jobHistory) isOrdered(j job) bool { return h.group.Delivery == client.PerKey && !j.Keyless }

// settled reports whether the lease has certainly settled the job.
func (l *jobLease) settled(j job) bool {
	return slices.ContainsFunc(l.acks, func(a jobAck) bool { return a.job == j && a.settles() })
}
