package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/client"
)

func (q *Queue) copyGroups(ctx context.Context, ranges []client.PartitionRange, checkpoints map[string]*checkpoint) (n int, err error) {
	groups, err := q.From.Groups(ctx)
	for _, group := range groups {
		if group.Queue != q.Name {
			continue
		}
		if err := q.copyGroup(ctx, group, ranges, checkpoints); err != nil {
			return n, fmt.Errorf("group %q: %w", group.Name, err)
		}
		n++
	}
	return n, err
}

// copyGroup moves positions only forward, so that a repeated copy does not undo what was consumed at the target.
func (q *Queue) copyGroup(ctx context.Context, group client.GroupSummary, ranges []client.PartitionRange, checkpoints map[string]*checkpoint) error {
	source, sourceErr := q.positions(ctx, q.From, group.Name)
	target, targetErr := q.positions(ctx, q.To, group.Name)
	if err := errors.Join(sourceErr, targetErr); err != nil {
		return err
	}
	seek := func(ctx context.Context, partition string) error {
		offset := target[partition]
		if c := checkpoints[partition]; c != nil {
			offset = max(offset, c.translate(source[partition]))
		}
		_, err := q.To.Seek(ctx, client.SeekRequest{Group: group.Name, Queue: q.Name, Partition: partition, Offset: &offset})
		return err
	}
	err := eachPartition(ctx, ranges, func(ctx context.Context, _ int, r client.PartitionRange) error {
		if c := checkpoints[r.Name]; len(c.Runs) == 0 {
			return nil
		} else if c.translate(source[r.Name]) < target[r.Name] {
			q.ahead.Add(1)
			return nil
		}
		return seek(ctx, r.Name)
	})
	if err != nil {
		return err
	}
	leased, err := q.register(ctx, group)
	if leased == nil {
		return err
	}
	return seek(ctx, leased.Partition) // ends the lease
}

// register subscribes the group to partitions that are created later. Only a pop does that, and it may lease a message.
func (q *Queue) register(ctx context.Context, group client.GroupSummary) (*client.PopAnswer, error) {
	if group.SubscriptionMode == "" || group.Name == client.QueueMode {
		return nil, nil
	}
	if state, err := q.To.Delivery(ctx, client.DeliveryQuery{Queue: q.Name, Group: group.Name}); err != nil || state.Subscription != nil && state.Subscription.Mode != "" {
		return nil, err
	}
	pop := client.PopRequest{Queue: q.Name, Group: group.Name, Batch: 1, Partitions: 1, Mode: group.SubscriptionMode, Conflation: group.Conflation}
	if group.SubscriptionMode == "timestamp" && group.SubscribedAt != nil {
		pop.Mode, pop.From = "", group.SubscribedAt.Format(time.RFC3339Nano)
	}
	return q.To.Pop(ctx, pop)
}

// positions returns the group's next offset by partition.
func (q *Queue) positions(ctx context.Context, c *client.Client, group string) (map[string]int64, error) {
	queues, err := c.Group(ctx, group)
	positions := map[string]int64{}
	for _, p := range queues[q.Name].Partitions {
		positions[p.Partition] = p.TotalConsumed
	}
	return positions, err
}
