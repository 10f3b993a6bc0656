package queuecopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/taskinfo"
)

// openPage is the largest page of open messages.
const openPage = 1000

// groupState is a group on one side of the copy.
type groupState struct {
	// settings is zero if the group does not exist, or the broker has no group settings.
	settings client.GroupSettings
	// partitions is indexed by name.
	partitions map[string]progress
	// cancelled has, by partition, the sorted offsets of the cancelled messages that the group has not passed.
	cancelled map[string][]int64
	// replays has, by partition, the sorted offsets of the suspended and woken jobs. They count as open.
	replays map[string][]int64
	// started has, by partition and offset, those jobs and the open ones that have run or wait for a retry.
	started startedJobs
}

type startedJobs map[string]map[int64]copyinfo.Job

func (s startedJobs) put(partition string, job copyinfo.Job) {
	if s[partition] == nil {
		s[partition] = map[int64]copyinfo.Job{}
	}
	s[partition][job.Offset] = job
}

func (s startedJobs) noteOpen(m *client.OpenMessage) {
	if m.Attempt == 0 && m.Failures == 0 && m.RetryAt == nil {
		return
	}

	job := copyinfo.Job{
		Offset: m.Offset, Attempts: int32(m.Attempt), Failures: int32(m.Failures), Expiries: int32(m.Expiries),
	}
	job.ID, _ = uuid.Parse(m.ID) // the target refuses the zero ID of an unreadable message
	if m.RetryAt != nil {
		job.RetryAt = *m.RetryAt
	}
	s.put(m.Partition, job)
}

// leasesMessages reports whether the group has key or message delivery.
func (g groupState) leasesMessages() bool {
	return g.settings.Delivery == client.PerKey || g.settings.Delivery == client.PerMessage
}

// awaitsMode reports whether the group's first pop has yet to choose its mode. It is then reported with partition
// delivery, so that shows only if it has a setting that needs another mode.
func (g groupState) awaitsMode() bool {
	s := g.settings
	hasLimit := s.MaxInFlight > 0 || s.MaxInFlightPerPartition > 0 || s.MaxOpen > 0
	return !g.leasesMessages() && (hasLimit || s.Fair || s.HistorySeconds > 0)
}

func (g groupState) countOpen() (n int) {
	for _, p := range g.partitions {
		n += len(p.open)
	}
	return n
}

// groupReader reads a group on one side of the copy.
type groupReader struct {
	client       *client.Client
	queue, group string
	// hasReplays says that the group can have suspended jobs, and that its broker lists them.
	hasReplays bool
	// started, unless it is nil, gets the open messages that are listed.
	started startedJobs
}

func (q *Queue) readerAt(side *client.Client, group string) groupReader {
	return groupReader{client: side, queue: q.Name, group: group, hasReplays: q.movesTasks() && group == taskinfo.Group}
}

// read lists the cancellations first: one that the group passes in the meantime is then part of its positions.
func (r groupReader) read(ctx context.Context) (groupState, error) {
	cancelled, err := r.listCancelled(ctx)
	if err != nil {
		return groupState{}, err
	}

	queues, err := r.client.Admin().Group(ctx, r.group)
	if err != nil {
		return groupState{}, err
	}

	state := groupState{settings: queues[r.queue].Settings, partitions: map[string]progress{}, cancelled: cancelled}
	for _, p := range queues[r.queue].Partitions {
		if !p.Uncommitted {
			state.partitions[p.Partition] = progress{next: p.TotalConsumed}
		}
	}
	if !state.leasesMessages() {
		return state, nil
	}

	open, err := r.listOpen(ctx, "", "")
	if err != nil {
		return state, err
	}

	state.started = startedJobs{}
	r.started = state.started
	for partition := range open {
		if state.partitions[partition], err = r.readPartition(ctx, partition); err != nil {
			return state, fmt.Errorf("partition %q: %w", partition, err)
		}
	}
	if r.hasReplays {
		err = r.addReplays(ctx, &state)
	}
	return state, err
}

// addReplays follows the listing of open messages, so that a job which is suspended meanwhile is found in one of them.
func (r groupReader) addReplays(ctx context.Context, state *groupState) error {
	state.replays = map[string][]int64{}
	err := exportAll(ctx, r.client, r.queue, copyinfo.PartReplays, func(page *copyinfo.Page) error {
		for i := range page.Replays {
			replay := &page.Replays[i]
			state.replays[replay.Partition] = append(state.replays[replay.Partition], replay.Offset)

			// The open message of a woken job has later counts.
			if _, isOpen := state.started[replay.Partition][replay.Offset]; !isOpen || replay.Wait != "" {
				state.started.put(replay.Partition, replay.Job)
			}
		}
		return nil
	})

	for name, offsets := range state.replays {
		p := state.partitions[name]
		read, _ := slices.BinarySearch(offsets, p.next)
		p.open = slices.Concat(p.open, offsets[:read])
		slices.Sort(p.open)
		p.open = slices.Compact(p.open)
		state.partitions[name] = p
	}
	return err
}

// readPartition never takes an unsettled message for settled, even while the group is in use: a message that the group
// had read before the listing, and that is missing from it, has been settled.
func (r groupReader) readPartition(ctx context.Context, partition string) (progress, error) {
	before, err := r.position(ctx, partition)
	if err != nil {
		return progress{}, err
	}

	open, err := r.listOpen(ctx, partition, "")
	if err != nil {
		return progress{}, err
	}

	// A seek or a change of mode also ends open messages, but moves the position back.
	after, err := r.position(ctx, partition)
	if err != nil {
		return progress{}, err
	}

	next := min(before.NextUnread, after.NextUnread)
	offsets := slices.DeleteFunc(open[partition], func(offset int64) bool { return offset >= next })
	return progress{next: next, open: offsets}, nil
}

func (r groupReader) position(ctx context.Context, partition string) (client.DeliveryPartition, error) {
	state, err := r.client.Delivery(ctx, client.DeliveryQuery{Queue: r.queue, Group: r.group, Partition: partition})
	if err != nil {
		return client.DeliveryPartition{}, fmt.Errorf("read position: %w", err)
	}
	if len(state.Partitions) == 0 {
		return client.DeliveryPartition{}, fmt.Errorf("read position: %w", client.ErrNotFound)
	}
	return state.Partitions[0], nil
}

// listOpen returns the sorted offsets of the open messages by partition. An empty name or state selects all.
func (r groupReader) listOpen(ctx context.Context, partition string, state client.OpenState,
) (map[string][]int64, error) {
	open := map[string][]int64{}
	query := client.OpenMessageQuery{Queue: r.queue, Group: r.group, Partition: partition, Limit: openPage}
	query.State = state
	for {
		page, err := r.client.Admin().OpenMessages(ctx, query)
		if err != nil {
			return nil, fmt.Errorf("list open messages: %w", err)
		}

		for i := range page.Messages {
			m := &page.Messages[i]
			if r.started != nil {
				r.started.noteOpen(m)
			}

			// A replay is not a position in the log. At the target, the copy would complete it.
			offsets := open[m.Partition]
			if !m.Replayed {
				offsets = append(offsets, m.Offset)
			}
			open[m.Partition] = offsets
		}
		if page.NextAfter == "" {
			return open, nil
		}
		query.After = page.NextAfter
	}
}
