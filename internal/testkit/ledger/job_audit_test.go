package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

var (
	a0, a1, a2 = job{Series: "a"}, job{Series: "a", Number: 1}, job{Series: "a", Number: 2}
	b0, c0     = job{Series: "b"}, job{Series: "c"}
	loose0     = job{Series: "loose", Keyless: true}
	loose1     = job{Series: "loose", Number: 1, Keyless: true}
)

func during(sent, answered int) span {
	return span{time.Duration(sent) * time.Millisecond, time.Duration(answered) * time.Millisecond}
}

// popped adds a lease of one second, and stores its jobs.
func (h *jobHistory) popped(pop span, jobs ...job) *jobLease {
	lease := &jobLease{id: fmt.Sprint(len(h.leases)), pop: pop, perKey: 3, expires: pop.sent + time.Second, jobs: jobs}
	for _, j := range jobs {
		h.stored[j] = j.String()
		lease.messageIDs = append(lease.messageIDs, j.String())
	}
	h.leases = append(h.leases, lease)
	return lease
}

// acked adds an ack that took a millisecond.
func (l *jobLease) acked(sent int, j job, status client.AckStatus, result outcome) *jobAck {
	l.acks = append(l.acks, jobAck{span: during(sent, sent+1), job: j, status: status, outcome: result})
	return &l.acks[len(l.acks)-1]
}

// completed completes all jobs of the lease.
func (l *jobLease) completed(sent int) {
	for _, j := range l.jobs {
		l.acked(sent, j, client.Completed, applied)
	}
}

// requireViolations runs each history under the group, and expects the kinds of violation that its name ends with.
func requireViolations(t *testing.T, group JobGroup, histories map[string]func(*jobHistory)) {
	t.Helper()
	for name, write := range histories {
		h := &jobHistory{group: group, stored: map[job]string{}}
		write(h)

		violations := h.audit()
		var kinds []string
		for _, violation := range violations {
			kind, _, _ := strings.Cut(violation, ":")
			kinds = append(kinds, kind)
		}
		slices.Sort(kinds)

		_, want, _ := strings.Cut(name, " => ")
		require.Equal(t, want, strings.Join(slices.Compact(kinds), ", "), "%s\n%q", name, violations)
	}
}

func TestJobAuditFindsLostMessages(t *testing.T) {
	t.Parallel()
	requireViolations(t, JobGroup{Delivery: client.PerMessage}, map[string]func(*jobHistory){
		"completed":               func(h *jobHistory) { h.popped(during(0, 1), a0).completed(5) },
		"never delivered => lost": func(h *jobHistory) { h.stored[a0] = "id" },
		"abandoned => lost":       func(h *jobHistory) { h.popped(during(0, 1), a0) },
		"unknown completion": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Completed, unknown)
		},
		"refused completion => lost": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Completed, refused)
		},
		"unknown failure without a dead letter => lost": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.AckFailed, unknown)
		},
		"unknown failure with a dead letter": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.AckFailed, unknown)
			h.deadLetters = []job{a0}
		},
		"missing dead letter => lost, wrong dead letter": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.DeadLetter, applied).deadLettered = true
		},
		"dead letter after a retry => wrong dead letter": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Retry, unknown)
			h.deadLetters = []job{a0}
		},
		"two dead letters => wrong dead letter": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.DeadLetter, applied).deadLettered = true
			h.deadLetters = []job{a0, a0}
		},
		"stored twice => wrong message": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(5)
			h.stored[a0] = "another"
		},
		"twice in a response => wrong message": func(h *jobHistory) { h.popped(during(0, 1), a0, a0).completed(5) },
	})
}

func TestJobAuditFindsRepeatedMessages(t *testing.T) {
	t.Parallel()
	requireViolations(t, JobGroup{Delivery: client.PerMessage}, map[string]func(*jobHistory){
		"after the ack => delivered again": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(5)
			h.popped(during(10, 11), a0)
		},
		"to a pop that waited since before the ack => delivered again": func(h *jobHistory) {
			h.popped(during(1, 2), a0).completed(5)
			h.popped(during(0, 400), a0)
		},
		"after a dead letter => delivered again": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.AckFailed, applied).deadLettered = true
			h.popped(during(10, 11), a0)
			h.deadLetters = []job{a0}
		},
		"completed twice => delivered again": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(5)
			h.popped(during(10, 11), a0).completed(15)
		},
		"after an unknown ack": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Completed, unknown)
			h.popped(during(10, 11), a0).completed(15)
		},
		"after a retried ack had nothing to do => delivered again": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Completed, unknown).alreadySettled = true
			h.popped(during(10, 11), a0).completed(15)
		},
		"an earlier lease whose response came last": func(h *jobHistory) {
			h.popped(during(0, 3000), a0)
			h.popped(during(1500, 1501), a0).completed(1505)
		},
	})
}

func TestJobAuditFindsHalfTransactions(t *testing.T) {
	t.Parallel()
	transact := func(h *jobHistory, result outcome, pushed bool) {
		lease := h.popped(during(0, 1), a0)
		lease.acked(5, a0, client.Completed, result).inTransaction = true
		if pushed {
			h.receipts = []receipt{{Job: a0, Lease: lease.id}}
		}
	}

	requireViolations(t, JobGroup{Delivery: client.PerMessage}, map[string]func(*jobHistory){
		"committed":                                func(h *jobHistory) { transact(h, applied, true) },
		"committed without a push => not atomic":   func(h *jobHistory) { transact(h, applied, false) },
		"rejected with a push => lost, not atomic": func(h *jobHistory) { transact(h, refused, true) },
		"unknown without a push => lost":           func(h *jobHistory) { transact(h, unknown, false) },
		"unknown with a push, and repeated => delivered again": func(h *jobHistory) {
			transact(h, unknown, true)
			h.popped(during(2000, 2001), a0)
		},
	})
}

func TestJobAuditFindsTwoLiveLeases(t *testing.T) {
	t.Parallel()
	requireViolations(t, JobGroup{Delivery: client.PerKey}, map[string]func(*jobHistory){
		"after the expiry": func(h *jobHistory) {
			h.popped(during(0, 1), a0)
			h.popped(during(900, 1001), a0).completed(1005)
		},
		"before the expiry => delivered again, two live leases": func(h *jobHistory) {
			h.popped(during(0, 1), a0)
			h.popped(during(500, 501), a0).completed(505)
		},
		"within an extension => two live leases": func(h *jobHistory) {
			h.popped(during(0, 1), loose0).expires = 2 * time.Second
			h.popped(during(1500, 1501), loose0).acked(1505, loose0, client.Completed, unknown)
		},
		"a stale ack is applied => two live leases": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(1600, a0, client.Retry, applied)
			h.popped(during(1500, 1501), a0).acked(1700, a0, client.Completed, unknown)
		},
		"the key's later message is still leased => two live leases": func(h *jobHistory) {
			first := h.popped(during(0, 1), a0, a1)
			first.acked(5, a0, client.Completed, applied)
			first.acked(6, a1, client.Completed, refused)
			first.acked(50, a1, client.Retry, applied)
			h.popped(during(10, 11), a1).acked(60, a1, client.Completed, unknown)
		},
		"a negative ack returns the key's later messages": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1).acked(5, a0, client.Retry, unknown)
			h.popped(during(10, 11), a0).completed(15)
			h.popped(during(20, 21), a1).completed(25)
		},
		"a negative ack does not return earlier ones => two live leases": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1).acked(5, a1, client.Completed, unknown)
			h.leases[0].acked(6, a1, client.Retry, unknown)
			h.popped(during(10, 11), a0).acked(15, a0, client.Completed, unknown)
		},
	})
}

func TestJobAuditFindsKeysOutOfOrder(t *testing.T) {
	t.Parallel()
	overtake := func(first, second job) func(*jobHistory) {
		return func(h *jobHistory) {
			h.popped(during(0, 1), second).completed(5)
			h.popped(during(10, 11), first).completed(15)
		}
	}

	requireViolations(t, JobGroup{Delivery: client.PerMessage}, map[string]func(*jobHistory){
		"message delivery": overtake(a0, a1),
	})
	requireViolations(t, JobGroup{Delivery: client.PerKey}, map[string]func(*jobHistory){
		"overtaken => out of order": overtake(a0, a1),
		"without a key":             overtake(loose0, loose1),
		"in one lease":              func(h *jobHistory) { h.popped(during(0, 1), a0, b0, a1).completed(5) },
		"swapped => out of order":   func(h *jobHistory) { h.popped(during(0, 1), a1, a0).completed(5) },
		"too many => perKey exceeded": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1, a2).completed(5)
			h.leases[0].perKey = 2
		},
		"together => out of order, two live leases": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(50)
			h.popped(during(10, 11), a1).completed(15)
		},
		"past a message that waits for its retry => out of order": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.AckFailed, applied)
			h.popped(during(10, 11), a1).completed(15)
			h.popped(during(20, 21), a0).completed(25)
		},
		"before the ack's response": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(5, a0, client.Completed, applied).answered = time.Minute
			h.popped(during(2, 7), a1).completed(15)
		},
		"around a message that was completed early": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1).acked(5, a1, client.Completed, applied)
			h.popped(during(1500, 1501), a0, a2).completed(1505)
		},
	})
}

func TestJobAuditFindsExceededLimits(t *testing.T) {
	t.Parallel()
	requireViolations(t, JobGroup{Delivery: client.PerMessage, MaxInFlight: 2}, map[string]func(*jobHistory){
		"a third => maxInFlight exceeded": func(h *jobHistory) {
			h.popped(during(0, 1), a0, b0).completed(50)
			h.popped(during(10, 11), c0).completed(15)
		},
		"a third once an ack is on its way": func(h *jobHistory) {
			first := h.popped(during(0, 1), a0, b0)
			first.acked(5, a0, client.Completed, unknown)
			first.acked(50, b0, client.Completed, applied)
			h.popped(during(2, 6), c0).completed(15)
		},
	})

	requireViolations(t, JobGroup{Delivery: client.PerMessage, RatePerSecond: 2}, map[string]func(*jobHistory){
		"a burst, and then the rate": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1).completed(5)
			h.popped(during(499, 500), b0).completed(505)
		},
		"too soon after a burst => rate exceeded": func(h *jobHistory) {
			h.popped(during(0, 1), a0, a1).completed(5)
			h.popped(during(299, 300), b0).completed(505)
		},
		"saved up while idle => rate exceeded": func(h *jobHistory) {
			h.popped(during(0, 1), c0).completed(5)
			h.popped(during(9000, 9001), a0, a1, a2).completed(9005)
		},
		"slow responses that arrive together": func(h *jobHistory) {
			h.popped(during(0, 1500), a0, a1).completed(1505)
			h.popped(during(1499, 1500), b0, c0).completed(1505)
		},
	})
}
