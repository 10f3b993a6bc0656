// Package ledger runs workloads against a cluster and audits them from what the clients saw: no acknowledged message
// may be lost, stored twice, reordered or delivered after its ack.
package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"waggle/client"
)

// ledger is what the clients of a run know: every acknowledged push, every delivery, every acknowledged ack. check says
// whether the brokers kept their promises, judged by that alone.
type ledger struct {
	lease time.Duration

	mu      sync.Mutex // guards what follows
	entries map[string]*entry
	clock   int // numbers the deliveries in the order in which they were noted
	// failover is when the primary was lost, or zero.
	failover time.Time
}

// entry is the life of one message. Its transaction id is "PARTITION-NUMBER", and numbers rise in the order of pushes.
type entry struct {
	partition string
	number    int
	// id is what the acknowledged push said; empty while nothing was acknowledged.
	id         string
	deliveries []delivery
	// acked is when the first successful ack was answered; doubtful means that an ack was sent and its answer lost.
	acked    time.Time
	doubtful bool
}

type delivery struct {
	id      string
	attempt int
	// The claim happened between asked and got.
	asked, got time.Time
	order      int
}

func newLedger(lease time.Duration) *ledger {
	return &ledger{lease: lease, entries: map[string]*entry{}}
}

func transactionOf(partition string, number int) string {
	return fmt.Sprintf("%s-%d", partition, number)
}

func (l *ledger) entry(transaction string) *entry {
	e := l.entries[transaction]
	if e == nil {
		e = &entry{number: -1}
		l.entries[transaction] = e
	}
	return e
}

func (l *ledger) pushed(partition string, number int, id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entry(transactionOf(partition, number))
	e.partition, e.number, e.id = partition, number, id

	// A consumer may have read a copy that the standby lacked, and whose push had not been acknowledged. The copy that
	// is acknowledged now must still be delivered.
	ofLostCopy := func(d delivery) bool { return d.id != id && d.asked.Before(l.failover) }
	if slices.ContainsFunc(e.deliveries, ofLostCopy) {
		e.deliveries = slices.DeleteFunc(e.deliveries, ofLostCopy)
		e.doubtful = len(e.deliveries) > 0 && e.doubtful
	}
}

// NoteFailover says that the primary has just been lost. Call it before the standby is promoted.
func (l *ledger) NoteFailover() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failover = time.Now()
}

func (l *ledger) delivered(asked time.Time, got *client.PopAnswer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, m := range got.Messages {
		e := l.entry(m.TransactionID)
		l.clock++
		e.deliveries = append(e.deliveries, delivery{m.ID, m.DeliveryAttempt, asked, now, l.clock})
	}
}

func (l *ledger) acked(got *client.PopAnswer, results []client.AckResult, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, m := range got.Messages {
		e := l.entry(m.TransactionID)
		switch {
		case err != nil || !results[i].Success:
			// Refused counts as doubt as well: the client repeats an ack whose answer was lost.
			e.doubtful = true
		case e.acked.IsZero():
			e.acked = time.Now()
		}
	}
}

// settled says whether every stored message was delivered, and acknowledged as far as its consumer can tell.
func (l *ledger) settled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		if e.id != "" && (len(e.deliveries) == 0 || e.acked.IsZero() && !e.doubtful) {
			return false
		}
	}
	return true
}

// check returns every broken promise. Without exclusive, a lease may end early, as it may in a crash of the database.
func (l *ledger) check(exclusive bool) (broken []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	report := func(transaction, format string, args ...any) {
		broken = append(broken, transaction+": "+fmt.Sprintf(format, args...))
	}
	partitions := map[string][]*entry{}
	for transaction, e := range l.entries {
		switch {
		case e.id == "":
			report(transaction, "delivered, and no push of it was acknowledged in the end")
			continue
		case len(e.deliveries) == 0:
			report(transaction, "lost: acknowledged to its producer and never delivered")
			continue
		}
		partitions[e.partition] = append(partitions[e.partition], e)
		for i, d := range e.deliveries {
			if d.id != e.id {
				report(transaction, "delivered as %s, stored as %s", d.id, e.id)
			}
			if !e.acked.IsZero() && e.acked.Before(d.asked) {
				report(
					transaction,
					"delivered again to a pop that began %v after its ack was answered",
					d.asked.Sub(e.acked),
				)
			}
			if i == 0 {
				continue
			}
			before := e.deliveries[i-1]
			if gap := d.got.Sub(before.asked); exclusive && gap < l.lease {
				report(transaction, "delivered again after %v, within its lease of %v", gap, l.lease)
			}
			if exclusive && d.attempt <= before.attempt {
				report(transaction, "delivery attempt %d came after attempt %d", d.attempt, before.attempt)
			}
		}
	}
	for _, entries := range partitions {
		slices.SortFunc(
			entries,
			func(a, b *entry) int { return cmp.Compare(a.deliveries[0].order, b.deliveries[0].order) },
		)
		for i, e := range entries {
			if e.number != i {
				report(transactionOf(e.partition, e.number), "was the %dth of its partition to be delivered first", i)
				break
			}
		}
	}
	return broken
}

// completed returns the number of messages whose ack has succeeded.
func (l *ledger) completed() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		if !e.acked.IsZero() {
			count++
		}
	}
	return count
}

func (l *ledger) counts() (stored, redelivered int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		stored++
		redelivered += max(0, len(e.deliveries)-1)
	}
	return stored, redelivered
}
