package cli

import (
	"cmp"
	"context"
	"slices"
	"time"

	"waggle/client"
)

// Limits on the database load of one queue list.
const (
	recountQueues     = 50
	recountPartitions = 1000
	recountSegments   = 10_000
	recountTimeout    = 3 * time.Second
)

// recount replaces the counts of the last statistics pass with current ones, smallest queue first.
// It returns the number of queues that keep their cached counts.
func recount(ctx context.Context, cl *client.Client, queues []client.QueueSummary) (cached int) {
	ctx, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()
	var small []*client.QueueSummary
	for i, q := range queues {
		if q.Partitions <= recountPartitions && q.Segments.Segments <= recountSegments {
			small = append(small, &queues[i])
		}
	}
	slices.SortStableFunc(small, func(a, b *client.QueueSummary) int { return cmp.Compare(a.Messages.Total, b.Messages.Total) })
	cached = len(queues)
	for _, q := range small[:min(len(small), recountQueues)] {
		current, err := cl.Queue(ctx, q.Name)
		if err != nil || current.ID != q.ID {
			continue
		}
		q.Partitions, q.RetainedBytes, q.Segments = int64(len(current.Partitions)), current.RetainedBytes, current.Segments
		q.Messages = client.MessageSummary{Total: current.Totals.Total, Pending: current.Totals.Pending, Processing: current.Totals.Processing}
		q.StoredBytes = current.StoredBytes
		cached--
	}
	return cached
}

// measurePending returns nil if the broker is too old or too slow.
func measurePending(ctx context.Context, cl *client.Client, queue string) map[string]client.QueuePending {
	ctx, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()
	measured, _ := cl.Admin().Pending(ctx, queue)
	return measured
}

// usePending gives the queues the figures that `group list`, `why` and the dashboard show. These include leased
// messages and replays, unlike the field of the API.
func usePending(ctx context.Context, cl *client.Client, queues []client.QueueSummary) {
	measured := measurePending(ctx, cl, "")
	for i := range queues {
		messages := &queues[i].Messages
		messages.Pending += messages.Processing
		if current, found := measured[queues[i].Name]; found {
			messages.Pending, messages.Processing = current.Pending, current.Processing
		}
	}
}

// describePending returns that figure for one queue, with the group that it belongs to.
func describePending(ctx context.Context, cl *client.Client, q *client.QueueDetail) string {
	current, found := measurePending(ctx, cl, q.Name)[q.Name]
	switch {
	case !found:
		return number(q.Totals.Pending + q.Totals.Processing)
	case current.Group == "" || current.Pending == 0:
		return number(current.Pending)
	}
	return number(current.Pending) + " for group " + current.Group
}
