package admin

import (
	"context"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/broker/seal"
	"waggle/feature/admin/store"
	"waggle/pg"
)

// StateInGroup is the state of one message in one group.
type StateInGroup string

// The states of a message in a group, besides those of OpenState.
const (
	// StateUnread is ahead of the group. For Kafka clients, which commit later, that means not committed.
	StateUnread StateInGroup = "unread"
	// StateBehindPartition follows a message that is leased or being retried, with partition delivery.
	StateBehindPartition StateInGroup = "behind_partition"
	// StateCompleted is settled and has no dead letter. A cursor does not record how: the message may also have been
	// skipped by a seek, a filter or conflation, or dropped, or its dead letter deleted.
	StateCompleted StateInGroup = "completed"
	// StateDeadLetter is settled, and the group has a dead letter of it.
	StateDeadLetter StateInGroup = "dead_letter"
	// StateSkipped lies before a position that was set, for example by a seek, and from which the group has read
	// nothing yet. It may have been completed before that.
	StateSkipped StateInGroup = "skipped"
	// StateBeforeStart was pushed before the group's start time, and is not ahead of the group.
	StateBeforeStart StateInGroup = "before_start"
	// StateNotSubscribed is in a partition that the group does not read, because it pops only named ones.
	StateNotSubscribed StateInGroup = "not_subscribed"
	// StateRemoved left the log before the group settled it.
	StateRemoved StateInGroup = "removed"
	// StateSuspended is a job that sleeps or waits.
	StateSuspended StateInGroup = "suspended"
)

// MessageInGroup is a message as one group sees it.
type MessageInGroup struct {
	// Group is the group's name.
	Group string `json:"group"`
	// Delivery is its mode: partition, key or message.
	Delivery string `json:"delivery"`
	// State is a StateInGroup constant or an OpenState.
	State StateInGroup `json:"state"`
	// Kafka says that a Kafka client placed the group's cursor in this partition.
	Kafka bool `json:"kafka,omitempty"`
	// Paused says that the group is paused.
	Paused bool `json:"paused,omitempty"`
	// Filtered says that the group has a filter, which may skip the message.
	Filtered bool `json:"filtered,omitempty"`
	// Conflation says that the group receives only the newest messages.
	Conflation bool `json:"conflation,omitempty"`
	// Replayed marks a dead letter that was replayed for this group and is not settled yet.
	Replayed bool `json:"replayed,omitempty"`
	// Cancelling says that it was cancelled during its lease.
	Cancelling bool `json:"cancelling,omitempty"`
	// Attempt counts the deliveries of an unsettled message, where they are recorded.
	Attempt int32 `json:"attempt,omitempty"`
	// Until is the end of the lease or the retry delay.
	Until *Moment `json:"until,omitempty"`
	// BehindOffset is the message that this one waits for.
	BehindOffset *int64 `json:"behindOffset,omitempty"`
	// DeadLetterID names the group's dead letter of the message. After a seek, it can accompany any state.
	DeadLetterID string `json:"deadLetterId,omitempty"`
	// Error is the beginning of the last recorded error.
	Error string `json:"error,omitempty"`
}

// MessageGroupsQuery selects a message and a page of its queue's groups.
type MessageGroupsQuery struct {
	// Partition is the partition's ID.
	Partition uuid.UUID
	// ID is the message ID or the transaction ID.
	ID string
	// After is the NextAfter of the previous page, or empty.
	After string
	// Limit is the most groups to return, from 1 to 100.
	Limit int
}

// MessageGroups is the place of a message, and its state in a page of groups.
type MessageGroups struct {
	// Offset is the position in the partition.
	Offset int64 `json:"offset"`
	// Retained is false if the message remains only as a dead letter.
	Retained bool `json:"retained"`
	// Groups are ordered by name. They can be fewer than the limit on any page.
	Groups []MessageInGroup `json:"groups"`
	// NextAfter continues the list. It is empty on the last page.
	NextAfter string `json:"nextAfter,omitempty"`
}

const (
	maxMessageGroups = 100
	// messageGroupsTime ends a page early, because each group may have millions of open messages to read.
	messageGroupsTime = 2 * time.Second
)

// locatedMessage is what the state of a message depends on, whatever the group.
type locatedMessage struct {
	at       *place
	offset   int64
	pushedAt time.Time
	retained bool
}

// MessageGroups returns the state of a message in its queue's groups, or nil if the tenant has no such message.
func (r *Reader) MessageGroups(ctx context.Context, tenant uuid.UUID, q MessageGroupsQuery) (*MessageGroups, error) {
	return r.messageGroups(ctx, tenant, q, messageGroupsTime)
}

func (r *Reader) messageGroups(
	ctx context.Context, tenant uuid.UUID, q MessageGroupsQuery, timeLimit time.Duration,
) (*MessageGroups, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	m, err := r.locateMessage(ctx, tenant, q.Partition, q.ID)
	if m == nil {
		return nil, failedOrNil("find message", err)
	}

	limit := min(max(q.Limit, 1), maxMessageGroups)
	positions, err := store.MessagePositions(ctx, r.db, m.position(), storable(q.After), limit+1)
	if err != nil {
		return nil, failed("read cursors", err)
	}
	replays, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{Queue: &m.at.Queue, Partition: &m.at.Partition})
	if err != nil {
		return nil, err
	}

	page := &MessageGroups{Offset: m.offset, Retained: m.retained, Groups: []MessageInGroup{}}
	began := time.Now()
	for i := range positions {
		if i == limit || i > 0 && time.Since(began) > timeLimit {
			page.NextAfter = positions[i-1].Name
			break
		}

		g := &positions[i]
		view := m.viewByCursor(g, r.keys)
		mayBeOpen := pg.TracksMessages(g.ID) && m.offset > g.Committed && m.offset <= g.AttemptOffset
		if mayBeOpen || replays[replayPlace{queue: m.at.Queue, group: g.Name}].Count > 0 {
			if err := r.addOpenState(ctx, tenant, m, g, &view); err != nil {
				return nil, failed("read open messages", err)
			}
		}
		if err := r.markSuspended(ctx, m.position(), g.ID, &view); err != nil {
			return nil, failed("find suspended job", err)
		}
		if err := r.markCancelled(ctx, m.position(), g.ID, &view); err != nil {
			return nil, failed("read cancellations", err)
		}
		page.Groups = append(page.Groups, view)
	}
	return page, nil
}

// locateMessage finds a message by either ID: in the log, or else among the dead letters. It returns nil for none.
func (r *Reader) locateMessage(ctx context.Context, tenant, partition uuid.UUID, id string) (*locatedMessage, error) {
	partitionID, ok := r.ids.OpenPartition(partition)
	if !ok {
		return nil, nil
	}
	places, err := r.places(ctx, tenant, []store.SegmentRef{{Partition: partitionID}})
	if err != nil || places[partitionID] == nil {
		return nil, err
	}
	at := places[partitionID]

	var stored Message
	offset, err := r.readByID(ctx, &stored, at, id)
	if err != nil && !isUnreadable(err) {
		return nil, err
	}
	if offset >= 0 {
		return &locatedMessage{at: at, offset: offset, pushedAt: stored.CreatedAt, retained: true}, nil
	}

	messageID, _ := uuid.Parse(id) // no message has the nil ID
	letter, err := r.db.FindBuried(ctx, tenant, partitionID, storable(id), messageID)
	if letter == nil {
		return nil, err
	}
	return &locatedMessage{at: at, offset: letter.Offset, pushedAt: letter.PushedAt}, nil
}

func (m *locatedMessage) position() store.OffsetPlace {
	return store.OffsetPlace{Partition: m.at.PartitionID, Offset: m.offset}
}

// viewByCursor returns the state that the message has unless it is among the group's open messages.
func (m *locatedMessage) viewByCursor(g *store.MessagePosition, keys *seal.Keyring) MessageInGroup {
	view := MessageInGroup{
		Group: g.Name, Delivery: g.Delivery, Kafka: g.KafkaOffset != nil,
		Paused: g.Paused, Filtered: g.Filtered, Conflation: g.Conflation,
	}
	if g.Letter != 0 {
		view.DeadLetterID = strconv.FormatInt(g.Letter, 10)
		view.Error = keys.ShowErrorStart(m.at.QueueID, g.LetterError)
	}

	// An assignment places a Kafka group's cursor, but its client decides where it starts.
	awaitsCommit := view.Kafka && *g.KafkaOffset < 0
	passed := m.offset <= g.Committed || pg.TracksMessages(g.ID) && m.offset <= g.AttemptOffset

	switch {
	case g.Letter != 0 && (passed || !m.retained || !g.HasCursor):
		view.State = StateDeadLetter
	case passed && !awaitsCommit:
		view.State = m.passedState(g)
	case !g.HasCursor && !g.Registered:
		view.State = StateNotSubscribed
	case !g.HasCursor && m.precedesStart(g):
		view.State = StateBeforeStart
	case !m.retained:
		view.State = StateRemoved
	case view.Kafka || pg.TracksMessages(g.ID):
		view.State = StateUnread
	default:
		m.setPartitionState(g, &view)
	}
	return view
}

// precedesStart is false for a message that cannot be decoded, whose time is not known.
func (m *locatedMessage) precedesStart(g *store.MessagePosition) bool {
	return g.StartAt != nil && !m.pushedAt.IsZero() && m.pushedAt.Before(*g.StartAt)
}

// passedState is the state of a message that the group has behind it.
func (m *locatedMessage) passedState(g *store.MessagePosition) StateInGroup {
	switch {
	case g.KafkaOffset != nil:
		return StateCompleted
	case m.precedesStart(g):
		return StateBeforeStart
	case g.AttemptOffset < 0 && !g.Filtered:
		return StateSkipped
	default:
		return StateCompleted
	}
}

// setPartitionState describes a message that is ahead of a group with partition delivery.
func (m *locatedMessage) setPartitionState(g *store.MessagePosition, view *MessageInGroup) {
	next := max(g.Committed+1, g.LogStart)
	leased := g.Lease != nil && *g.Lease != uuid.Nil
	delayed := g.Lease != nil && !leased
	attempted := g.AttemptOffset >= next && g.Attempt > 0
	if attempted && m.offset == next {
		view.Attempt = g.Attempt
	}

	switch {
	case leased && m.offset <= g.BatchEnd:
		view.State, view.Until = StateInGroup(OpenLeased), new(moment(g.LeaseExpires))
	case m.offset > next && (leased || delayed || attempted):
		view.State, view.BehindOffset = StateBehindPartition, &next
	case delayed:
		view.State, view.Until = StateInGroup(OpenRetryWait), new(moment(g.LeaseExpires))
	case attempted:
		view.State = StateInGroup(OpenReady)
	default:
		view.State = StateUnread
	}
}

// addOpenState replaces the state if the message is one of the group's open messages or pending replays.
func (r *Reader) addOpenState(
	ctx context.Context, tenant uuid.UUID, m *locatedMessage, g *store.MessagePosition, view *MessageInGroup,
) error {
	at := m.position()
	group := &store.ViewedGroup{
		Queue: m.at.QueueID, ID: g.ID, Delivery: g.Delivery, Partition: at.Partition,
		Now: g.Now,
	}
	selection := &openSelection{from: at, limit: 1}
	lister, err := r.viewOpen(ctx, tenant, group, selection)
	if err != nil || len(selection.entries) == 0 || selection.entries[0].position() != at {
		return err
	}

	entry := selection.entries[0]
	view.Cancelling = entry.row.Cancelled
	view.State, view.Attempt, view.Replayed = StateInGroup(entry.state), entry.row.Attempts, entry.row.Replayed
	view.Until, view.BehindOffset = nil, nil
	if lastError := lister.errors[entry.row.ID]; len(lastError) > 0 {
		view.Error = r.keys.ShowError(m.at.QueueID, lastError)
	}

	switch entry.state {
	case OpenLeased, OpenRetryWait:
		view.Until = new(moment(entry.row.Due))
	case OpenBehindKey:
		view.BehindOffset = &entry.head.offset
	case OpenReady, OpenCancelled:
	}
	return nil
}
