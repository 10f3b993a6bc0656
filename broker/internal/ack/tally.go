package ack

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/ackrule"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
)

// TallyEnded counts attempts that ended under a lease. Its ID says when it began, whichever broker granted it.
func (svc *Service) TallyEnded(group tally.Group, lease uuid.UUID, attempts int64, counts tally.Counts) {
	if age, known := wireid.LeaseAge(lease, time.Now()); known {
		counts.Time(attempts, age)
	}
	svc.tally.Add(group, counts)
}

// tallyDecision counts a committed decision of partition delivery.
func (svc *Service) tallyDecision(s *ackSet, groupID int64, lease uuid.UUID, ended ackrule.Ended) {
	counts := tally.Counts{Completed: ended.Passed, Failed: ended.Failed}
	if s.queue.SkipsOffsets(groupID) {
		counts.Completed = ended.Named
	}
	svc.TallyEnded(s.queue.TallyGroup(s.group), lease, counts.Completed+counts.Failed, counts)
}

// tallyMessages counts the acks of key or message delivery. Rounds count the failures, which include expired leases.
func (svc *Service) tallyMessages(s *ackSet, items []AckItem, results []AckResult) {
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
	svc.TallyEnded(s.queue.TallyGroup(s.group), lease, attempts, tally.Counts{Completed: completed})
}

// tallyAcks counts the acks of a committed transaction.
func (u *Tx) tallyAcks(results []AckResult) {
	for _, s := range u.sets {
		if s.messages != nil {
			u.svc.tallyMessages(&s.ackSet, u.acks, results)
		} else {
			u.svc.tallyDecision(&s.ackSet, s.cursor.Group, s.cursor.Lease, s.decision.Ended)
		}
	}
}
