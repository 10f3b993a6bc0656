package admin

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"
)

// maxBacklogPartitions is how many partitions, longest first, a backlog checks for delays. The others count as due.
const maxBacklogPartitions = 10_000

// Backlog is the work that a consumer group has for its workers. Delayed jobs are not in it until their time.
type Backlog struct {
	// Due counts the jobs that are running, or that a worker could get now. A group needs no worker while it is 0.
	Due int64 `json:"due"`
	// Running is the part of Due that is leased.
	Running int64 `json:"running"`
	// Held counts the jobs that wait for a retry, the end of a pause or a delay, or an earlier job of their key.
	Held int64 `json:"held"`
}

// holdingOptions are the queue options that hold messages back.
type holdingOptions struct {
	Paused            bool    `json:"paused"`
	DelayedProcessing float64 `json:"delayedProcessing"`
	WindowBuffer      float64 `json:"windowBuffer"`
}

// Backlog measures a group's work. A queue that does not exist has none, and a group that does not has all messages.
func (r *Reader) Backlog(ctx context.Context, tenant uuid.UUID, queue, group string) (Backlog, error) {
	d, err := r.delivery(ctx, tenant, DeliveryQuestion{Queue: queue, Group: group}, true)
	if err != nil || d == nil {
		return Backlog{}, err
	}

	var options holdingOptions
	if err := json.Unmarshal(d.Options, &options); err != nil {
		return Backlog{}, failed("read options", err)
	}
	return backlogOf(d, options), nil
}

func backlogOf(d *Delivery, options holdingOptions) Backlog {
	running, waiting := d.Processing, d.Pending-d.Processing
	if d.Open != nil {
		running, waiting = d.Open.Counts.Leased, d.Open.Counts.Ready+d.Open.Unread
	}

	for i := range d.Partitions {
		waiting -= heldIn(d, &d.Partitions[i], options)
	}
	if options.Paused || d.Settings.Paused || d.PopsPaused {
		waiting = 0
	}

	due := running + max(waiting, 0)
	return Backlog{Due: due, Running: running, Held: max(d.Pending-due, 0)}
}

// heldIn counts the messages of a partition that wait for a time. With key or message delivery, it counts only unread
// ones.
func heldIn(d *Delivery, p *DeliveryPartition, options holdingOptions) int64 {
	isWithin := func(since Moment, seconds float64) bool {
		return seconds > 0 && time.Time(d.At).Sub(time.Time(since)).Seconds() < seconds
	}
	isDelayed := isWithin(p.UnreadAt, options.DelayedProcessing) || isWithin(p.NewestAt, options.WindowBuffer)

	switch {
	case d.Open == nil && (isDelayed || p.RetryAt != nil):
		return p.Pending - p.Processing
	case d.Open != nil && (isDelayed || p.Stopped):
		return max(p.End-p.NextUnread-p.Cancelled, 0)
	}
	return 0
}
