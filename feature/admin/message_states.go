package admin

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// MessageStatus is how far a message is. The zero value stands for any.
type MessageStatus string

// A message is a dead letter when any group gave it up.
const (
	MessagePending    MessageStatus = "pending"
	MessageProcessing MessageStatus = "processing"
	MessageCompleted  MessageStatus = "completed"
	MessageDeadLetter MessageStatus = "dead_letter"
)

// queueMode is the group of pops that name none. It judges where no group is named.
const queueMode = "__QUEUE_MODE__"

// Mode tells by whom messages are consumed.
type Mode struct {
	HasQueueMode bool
	Groups       int64
}

// Type is the mode in one word.
func (m Mode) Type() string {
	switch {
	case m.HasQueueMode && m.Groups > 0:
		return "hybrid"
	case m.HasQueueMode:
		return "queue"
	case m.Groups > 0:
		return "bus"
	}
	return "none"
}

// GroupView is a message as one group sees it.
type GroupView struct {
	Group    string
	Consumed bool
	// LeaseExpiresAt is zero unless the message is inside a live lease of the group.
	LeaseExpiresAt time.Time
}

// standing is what is known of the groups of one partition, and of its dead letters where those were read.
type standing struct {
	groups  []store.MessageMark
	letters map[int64]bool
	// open has the open messages of the segments that were met.
	open openIndex
	// cancelled has their cancelled messages that a group has not read yet.
	cancelled map[store.GroupOffset]bool
}

// judgement is a message as its partition's groups see it together.
type judgement struct {
	status         MessageStatus
	queueStatus    MessageStatus // empty without a queue-mode cursor
	consumedBy     int
	groups         int
	leaseExpiresAt time.Time
}

// judge derives a message's status: the named groups decide where there are any, else queue mode does; without
// anybody a message is pending.
func (s *standing) judge(offset int64) judgement {
	var j judgement
	leased := false
	for i := range s.groups {
		mark := &s.groups[i]
		status, _ := s.statusFor(mark, offset)
		if mark.Group == queueMode {
			j.queueStatus = status
			continue
		}
		j.groups++
		switch status {
		case MessageCompleted:
			j.consumedBy++
		case MessageProcessing:
			leased = true
		}
	}
	switch {
	case j.groups == 0 && j.queueStatus == "":
		j.status = MessagePending
	case j.groups == 0:
		j.status = j.queueStatus
	case leased:
		j.status = MessageProcessing
	case j.consumedBy == j.groups:
		j.status = MessageCompleted
	default:
		j.status = MessagePending
	}
	if j.status == MessageProcessing {
		j.leaseExpiresAt = s.leaseEnd(offset, j.groups > 0)
	}
	if s.letters[offset] {
		j.status = MessageDeadLetter
	}
	return j
}

// leaseEnd is when the last lease ends that the message is inside of.
func (s *standing) leaseEnd(offset int64, named bool) (last time.Time) {
	for i := range s.groups {
		mark := &s.groups[i]
		_, expires := s.statusFor(mark, offset)
		if (mark.Group != queueMode) == named && expires.After(last) {
			last = expires
		}
	}
	return last
}

func (s *standing) views(offset int64) []GroupView {
	views := make([]GroupView, len(s.groups))
	for i := range s.groups {
		mark := &s.groups[i]
		status, expires := s.statusFor(mark, offset)
		views[i] = GroupView{Group: mark.Group, Consumed: status == MessageCompleted, LeaseExpiresAt: expires}
	}
	return views
}

// statusFor returns a message's status for one group, and the end of its lease if it is processing.
func (s *standing) statusFor(mark *store.MessageMark, offset int64) (MessageStatus, time.Time) {
	switch {
	case offset <= mark.Committed,
		s.cancelled[store.GroupOffset{Group: mark.GroupID, Partition: mark.Partition, Offset: offset}]:
		return MessageCompleted, time.Time{}
	case mark.LeasedTo != nil && offset <= *mark.LeasedTo:
		return MessageProcessing, *mark.LeaseExpires
	case offset >= mark.NextUnread:
		return MessagePending, time.Time{}
	}

	expires, open := s.open[groupOffset{mark.GroupID, mark.Partition, offset}]
	switch {
	case !open:
		return MessageCompleted, time.Time{}
	case expires.IsZero():
		return MessagePending, time.Time{}
	}
	return MessageProcessing, expires
}

// standings are those of all partitions that a call has met.
type standings map[int64]*standing

// meet reads what is not known yet of the segments' partitions, and their dead letters and open messages.
func (all standings) meet(ctx context.Context, db *pg.DB, segments []store.SegmentRef) error {
	var fresh []int64
	for _, s := range segments {
		if all[s.Partition] == nil {
			all[s.Partition] = &standing{
				letters: map[int64]bool{}, open: openIndex{}, cancelled: map[store.GroupOffset]bool{},
			}
			fresh = append(fresh, s.Partition)
		}
	}
	if len(fresh) > 0 {
		marks, err := store.MessageMarks(ctx, db, fresh)
		if err != nil {
			return err
		}
		for _, mark := range marks {
			all[mark.Partition].groups = append(all[mark.Partition].groups, mark)
		}
	}
	letters, err := store.MessageLetters(ctx, db, segments)
	if err != nil {
		return err
	}
	for _, at := range letters {
		all[at.Partition].letters[at.Offset] = true
	}
	if err := all.meetCancelled(ctx, db, segments); err != nil {
		return err
	}
	return all.meetOpen(ctx, db, segments)
}

// spansOf returns the offsets that the segments cover in each partition.
func spansOf(segments []store.SegmentRef) map[int64]store.GroupRange {
	spans := map[int64]store.GroupRange{}
	for _, s := range segments {
		span, seen := spans[s.Partition]
		if !seen || s.Base < span.Low {
			span.Low = s.Base
		}
		span.High = max(span.High, s.Base+int64(s.Count))
		spans[s.Partition] = span
	}
	return spans
}

// meetOpen reads which messages of the segments are open for groups with key or message delivery.
func (all standings) meetOpen(ctx context.Context, db *pg.DB, segments []store.SegmentRef) error {
	var ranges []store.GroupRange
	for partition, span := range spansOf(segments) {
		for _, mark := range all[partition].groups {
			low, high := max(span.Low, mark.Committed+1), min(span.High, mark.NextUnread)
			if low < high {
				ranges = append(ranges,
					store.GroupRange{Group: mark.GroupID, Partition: partition, Low: low, High: high})
			}
		}
	}

	found, err := readOpenIndex(ctx, db, ranges)
	if err != nil {
		return err
	}
	for at, expires := range found {
		all[at.partition].open[at] = expires
	}
	return nil
}

// mode reads which groups there are in the queues that a filter means.
func (r *Reader) mode(ctx context.Context, tenant uuid.UUID, queue, namespace, task *string) (Mode, error) {
	has, groups, err := store.MessageMode(ctx, r.db,
		store.MessageFilter{Tenant: tenant, Queue: queue, Namespace: namespace, Task: task})
	return Mode{HasQueueMode: has, Groups: groups}, err
}
