package taskstats

import (
	"cmp"
	"context"
	"slices"

	"waggle/broker"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
)

// peekValues reads the values of the first unread jobs in the partitions of tasks, largest backlog first, until its
// budget is spent. The queues must belong to one app. What it cannot read only makes the counts of values minimums.
func (s *Service) peekValues(ctx context.Context, found survey, key *argument.Key) {
	var partitions []store.Unread
	for _, queue := range found {
		for name, unread := range queue.unreadOfTasks {
			if len(queue.task(taskinfo.OwnerOf(name)).arguments()) > 0 {
				partitions = append(partitions, unread)
			}
		}
	}
	slices.SortFunc(partitions, func(a, b store.Unread) int { return cmp.Compare(b.Jobs(), a.Jobs()) })

	var request broker.FetchRequest
	spent := 0
	for _, unread := range partitions {
		if spent >= s.bounds.peekBytes {
			break
		}
		spent += max(unread.Bytes, peekedBytes) // a segment is read whole

		queue := found[unread.Queue]
		request.Tenant = queue.Tenant
		request.Entries = append(request.Entries, broker.FetchEntry{
			Queue: queue.Name, Partition: unread.Partition, Offset: unread.First, MaxBytes: peekedBytes,
		})
	}
	if len(request.Entries) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	answers, release, err := s.env.Broker.Fetch(ctx, request)
	if err != nil {
		return
	}
	defer release()

	for i, answer := range answers {
		unread := partitions[i]
		found[unread.Queue].task(taskinfo.OwnerOf(unread.Partition)).addPeekedValues(unread, answer, key)
	}
}

// addPeekedValues lets the first job of a bulk partition stand for all.
func (t *taskState) addPeekedValues(unread store.Unread, answer broker.Fetched, key *argument.Key) {
	arguments := t.arguments()
	end := min(unread.End, unread.First+maxPeeked)

	for _, record := range answer.Records {
		_, isCancelled := slices.BinarySearch(unread.CancelledOffsets, record.Offset)
		if record.Offset >= end || isCancelled {
			continue
		}

		route := store.Route{Queued: 1}
		for _, read := range arguments {
			hash := argument.Hash(record.Payload, read.name, read.otherwise)
			route.Values = append(route.Values, int64(key.Hide(hash)))
		}
		if taskinfo.IsBulk(unread.Partition) {
			route.Queued = unread.Jobs()
			t.routes = append(t.routes, route)
			return
		}
		t.routes = append(t.routes, route)
	}
}
