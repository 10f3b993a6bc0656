package taskstats

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/taskinfo"
)

const (
	// peekedBytes is how much is read of one partition, and maxPeeked the most jobs that are counted there.
	peekedBytes, maxPeeked = 16 << 10, 1000
	// peekTimeout keeps a slow object store from delaying a survey.
	peekTimeout = 2 * time.Second
)

// peek counts the first unread jobs of shared partitions, oldest first, until its budget is spent. A partition that
// cannot be read, for example without its encryption key, only makes its queue's counts minimums.
func (s *Service) peek(ctx context.Context, found survey, shared []store.Unread, minAge time.Duration) {
	slices.SortFunc(shared, func(a, b store.Unread) int { return timeOrZero(a.SentAt).Compare(timeOrZero(b.SentAt)) })

	chosen := map[uuid.UUID][]store.Unread{}
	spent := 0
	for _, unread := range shared {
		queue := found[unread.Queue]
		if spent >= s.bounds.peekBytes || queue.isTooNew(timeOrZero(unread.SentAt), minAge) {
			queue.isPartial = true
			continue
		}
		spent += max(unread.Bytes, peekedBytes) // a segment is read whole
		chosen[queue.Tenant] = append(chosen[queue.Tenant], unread)
	}

	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	for tenant, partitions := range chosen {
		s.peekTenant(ctx, found, tenant, partitions)
	}
}

func (q *queueState) isTooNew(sentAt time.Time, minAge time.Duration) bool {
	return minAge > 0 && q.Now.Sub(sentAt) < minAge
}

func (s *Service) peekTenant(ctx context.Context, found survey, tenant uuid.UUID, partitions []store.Unread) {
	request := broker.FetchRequest{Tenant: tenant}
	for _, unread := range partitions {
		request.Entries = append(request.Entries, broker.FetchEntry{
			Queue: found[unread.Queue].Name, Partition: unread.Partition, Offset: unread.First, MaxBytes: peekedBytes,
		})
	}

	answers, release, err := s.env.Broker.Fetch(ctx, request)
	if err != nil {
		for _, unread := range partitions {
			found[unread.Queue].isPartial = true
		}
		return
	}
	defer release()

	for i, unread := range partitions {
		found[unread.Queue].addPeeked(unread, answers[i])
	}
}

func (q *queueState) addPeeked(unread store.Unread, answer broker.Fetched) {
	end := min(unread.End, unread.First+maxPeeked)
	q.isPartial = q.isPartial || answer.Problem != "" || min(answer.Next, end) < unread.End

	for _, record := range answer.Records {
		name := taskinfo.TaskOf(record.Metadata.Headers())
		_, isCancelled := slices.BinarySearch(unread.CancelledOffsets, record.Offset)
		if record.Offset < end && !isCancelled && taskinfo.CheckName("task", name) == nil {
			q.task(name).addQueued(1, record.CreatedAt.UTC(), record.CreatedAt.UTC())
		}
	}
}
