package broker

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/ackrule"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
)

// Tally returns the sheet on which this broker counts the jobs and workers of each group.
func (b *Broker) Tally() *tally.Sheet { return &b.tally }

func (q *queue) group(name string) tally.Group { return tally.Group{Queue: q.id, Name: name} }

func (c *Consumer) worker() tally.Worker {
	host := tally.Host(c.Address, c.ForwardedFor)
	return tally.Worker{Name: c.Name, Host: host, Client: c.UserAgent, Subject: c.Subject}
}

// tallyPop counts the redeliveries in a response, and the jobs that need no ack.
func (b *Broker) tallyPop(q *queue, req *PopRequest, parts []PopPart) {
	var counts tally.Counts
	for i := range parts {
		counts.Retried += parts[i].redeliveries(req.sqs)
		if req.AutoAck {
			counts.Completed += int64(len(parts[i].Messages))
		}
	}
	b.tally.Add(q.group(req.Group), counts)

	if req.Discovery { // it may wait for thousands of queues, so it counts only where it is served
		b.tally.See(q.group(req.Group), req.Consumer.worker())
	}
}

// redeliveries leaves out the messages that an SQS receive, if there is one, moves to its dead-letter queue.
func (p *PopPart) redeliveries(receive *SQSReceive) (count int64) {
	if p.Attempts == nil && p.Attempt > 1 {
		return int64(p.Repeated)
	}

	for _, attempt := range p.Attempts {
		overdue := receive != nil && receive.MaxReceives > 0 && attempt > receive.MaxReceives
		if attempt > 1 && !overdue {
			count++
		}
	}
	return count
}

// tallyEnded counts attempts that ended under a lease. Its ID says when it began, whichever broker granted it.
func (b *Broker) tallyEnded(group tally.Group, lease uuid.UUID, attempts int64, counts tally.Counts) {
	if age, known := wireid.LeaseAge(lease, time.Now()); known {
		counts.Time(attempts, age)
	}
	b.tally.Add(group, counts)
}

// tallyDecision counts a committed decision of partition delivery.
func (b *Broker) tallyDecision(s *ackSet, groupID int64, lease uuid.UUID, ended ackrule.Ended) {
	counts := tally.Counts{Completed: ended.Passed, Failed: ended.Failed}
	if s.queue.skipsOffsets(groupID) {
		counts.Completed = ended.Named
	}
	b.tallyEnded(s.queue.group(s.group), lease, counts.Completed+counts.Failed, counts)
}

// tallyMessages counts the acks of key or message delivery. Rounds count the failures, which include expired leases.
func (b *Broker) tallyMessages(s *ackSet, items []AckItem, results []AckResult) {
	var completed, attempts int64
	for _, i := range s.indexes {
		if !results[i].Success || results[i].Noop || items[i].Status == AckRetry {
			continue
		}
		attempts++
		if items[i].Status == AckCompleted {
			completed++
		}
	}

	lease := s.lease
	if lease == uuid.Nil { // the sets of a transaction leave it to their items
		lease, _ = uuid.Parse(items[s.indexes[0]].Lease)
	}
	b.tallyEnded(s.queue.group(s.group), lease, attempts, tally.Counts{Completed: completed})
}

// tallyAcks counts the acks of a committed transaction.
func (u *bundle) tallyAcks(results []AckResult) {
	for _, s := range u.sets {
		if s.messages != nil {
			u.b.tallyMessages(&s.ackSet, u.acks, results)
		} else {
			u.b.tallyDecision(&s.ackSet, s.cursor.Group, s.cursor.Lease, s.decision.Ended)
		}
	}
}

// tallyRenewal keeps the holder of a partition lease among the connected workers, if this broker granted the lease.
func (b *Broker) tallyRenewal(lease uuid.UUID) {
	b.leases.mu.Lock()
	defer b.leases.mu.Unlock()
	if held := b.leases.leases[lease]; held != nil {
		b.tally.See(held.parts[0].queue.group(held.parts[0].groupName), held.consumer.worker())
	}
}
