package admin

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/taskinfo"
	duelag "waggle/internal/storage/duelag/store"
)

// maxBacklogPartitions is how many partitions, longest first, a backlog checks for delays. The others count as due.
const maxBacklogPartitions = 10_000

// Backlog is the work that a consumer group has for its workers. Delayed jobs are not in it until their time.
type Backlog struct {
	// Due counts the jobs that are running, or that a worker could get now. A group needs no worker while it is 0.
	Due int64 `json:"due"`
	// Running is the part of Due that is leased.
	Running int64 `json:"running"`
	// Held counts the jobs that wait for a retry, the end of a pause or a delay, an earlier job of their key, or a
	// worker that knows their task.
	Held int64 `json:"held"`
}

// Without returns the backlog given that no worker can get so many of its waiting jobs. Held may have some of them
// already, so the others are an upper bound for Due.
func (b Backlog) Without(unserved int64) Backlog {
	all := b.Due + b.Held
	due := min(b.Due, max(all-unserved, b.Running))
	return Backlog{Due: due, Running: b.Running, Held: all - due}
}

// holdingOptions are the queue options that hold messages back.
type holdingOptions struct {
	Paused            bool    `json:"paused"`
	DelayedProcessing float64 `json:"delayedProcessing"`
	WindowBuffer      float64 `json:"windowBuffer"`
}

// taskPauses are a group's paused tasks, and the number of their open messages that count as ready.
type taskPauses struct {
	tasks []string
	ready int64
}

// Backlog measures a group's work. A queue that does not exist has none, and a group that does not has all messages.
func (r *Reader) Backlog(ctx context.Context, tenant uuid.UUID, queue, group string) (Backlog, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	d, err := r.delivery(ctx, tenant, DeliveryQuestion{Queue: queue, Group: group}, true)
	if err != nil || d == nil {
		return Backlog{}, err
	}

	var options holdingOptions
	if err := json.Unmarshal(d.Options, &options); err != nil {
		return Backlog{}, failed("read options", err)
	}

	var paused taskPauses
	paused.tasks, paused.ready, err = duelag.Pauses(ctx, dueDatabase(r.db), tenant, queue, group)
	if err != nil {
		return Backlog{}, failed("read paused tasks", err)
	}
	return backlogOf(d, options, paused), nil
}

func backlogOf(d *Delivery, options holdingOptions, paused taskPauses) Backlog {
	running, waiting := d.Processing, d.Pending-d.Processing
	if d.Open != nil {
		running, waiting = d.Open.Counts.Leased, max(d.Open.Counts.Ready-paused.ready, 0)+d.Open.Unread
	}

	for i := range d.Partitions {
		waiting -= heldIn(d, &d.Partitions[i], options, paused)
	}
	if options.Paused || d.Settings.Paused || d.PopsPaused {
		waiting = 0
	}

	due := running + max(waiting, 0)
	return Backlog{Due: due, Running: running, Held: max(d.Pending-due, 0)}
}

// heldIn counts the messages of a partition that wait for a time, or for the end of their task's pause. With key or
// message delivery, it counts only unread ones.
func heldIn(d *Delivery, p *DeliveryPartition, options holdingOptions, paused taskPauses) int64 {
	isWithin := func(since Moment, seconds float64) bool {
		return seconds > 0 && time.Time(d.At).Sub(time.Time(since)).Seconds() < seconds
	}
	isDelayed := isWithin(p.UnreadAt, options.DelayedProcessing) || isWithin(p.NewestAt, options.WindowBuffer)
	isPaused := slices.Contains(paused.tasks, taskinfo.OwnerOf(p.Partition))

	switch {
	case d.Open == nil && (isDelayed || p.RetryAt != nil):
		return p.Pending - p.Processing
	case d.Open != nil && (isDelayed || isPaused || p.Stopped):
		return max(p.End-p.NextUnread-p.Cancelled, 0)
	}
	return 0
}
