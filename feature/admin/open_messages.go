package admin

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/feature/admin/store"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// OpenMessage is a message that a group with key or message delivery has read but not settled.
type OpenMessage struct {
	// Partition is the partition's name.
	Partition string `json:"partition"`
	// PartitionID is its ID in acks and message routes.
	PartitionID uuid.UUID `json:"partitionId"`
	// Offset is the position in the partition.
	Offset int64 `json:"offset"`
	// ID is the message ID. It is empty, like TransactionID and Key, if the broker cannot read the message.
	ID string `json:"id"`
	// TransactionID is the one that was pushed, or else the message ID.
	TransactionID string `json:"transactionId"`
	// Key is empty for a message without one, or with one that is not text.
	Key string `json:"key"`
	// KeyBase64 holds the first 1,024 bytes of a key that Key cannot show.
	KeyBase64 string `json:"keyBase64,omitempty"`
	// Encrypted says that the message is stored encrypted.
	Encrypted bool `json:"isEncrypted,omitempty"`
	// State is what the message is waiting for.
	State OpenState `json:"state"`
	// Attempt counts its deliveries so far.
	Attempt int32 `json:"attempt"`
	// Failures counts the failed acks, which retryLimit limits.
	Failures int32 `json:"failures"`
	// Expiries counts the leases that expired while the queue had a deliveryLimit.
	Expiries int32 `json:"expiries"`
	// LastError is the beginning of the error of the last negative ack.
	LastError string `json:"lastError"`
	// RetryAt is set in the state OpenRetryWait.
	RetryAt *Moment `json:"retryAt,omitempty"`
	// LeaseID is set in the state OpenLeased.
	LeaseID *uuid.UUID `json:"leaseId,omitempty"`
	// LeaseExpiresAt is set in the state OpenLeased.
	LeaseExpiresAt *Moment `json:"leaseExpiresAt,omitempty"`
	// BehindOffset is set in the state OpenBehindKey. It is the offset of the key's earliest open message.
	BehindOffset *int64 `json:"behindOffset,omitempty"`
	// Blocks counts the messages that wait behind this one.
	Blocks int64 `json:"blocks"`
	// Replayed marks a dead letter that was replayed for this group.
	Replayed bool `json:"replayed,omitempty"`
	// Cancelling says that it was cancelled during its lease.
	Cancelling bool `json:"cancelling,omitempty"`
	// ReadError says why the message cannot be read from the object store, or is empty.
	ReadError string `json:"readError,omitempty"`
	// Task is the value of the header waggle-task, or empty.
	Task string `json:"task,omitempty"`
}

// maxShownKey bounds KeyBase64, because a key in its wire form can have megabytes.
const maxShownKey = 1024

func (m *OpenMessage) setKeyAndTask(metadata segment.Metadata) {
	m.Task = taskinfo.TaskOf(metadata.Headers())

	key, _ := metadata.Key()
	m.Key = string(key)

	wireKey, _ := metadata.WireKey()
	m.KeyBase64 = base64.StdEncoding.EncodeToString(wireKey[:min(len(wireKey), maxShownKey)])
}

// OpenMessageQuery selects a page of open messages.
type OpenMessageQuery struct {
	// Queue and Group name the consumer group.
	Queue, Group string
	// Partition is nil for all partitions.
	Partition *string
	// State is empty for all states.
	State OpenState
	// After is the NextAfter of the previous page, or empty.
	After string
	// Limit is the most messages to return. Below 1 counts as 1.
	Limit int
}

// OpenMessagePage lists open messages by partition, in order of creation, and offset.
type OpenMessagePage struct {
	// Delivery is the group's mode. With partition delivery, only pending replays are listed.
	Delivery string `json:"delivery"`
	// At is the database's time.
	At Moment `json:"at"`
	// Counts cover all pages and states of the selected partitions.
	Counts OpenCounts `json:"counts"`
	// Messages can be fewer than the limit on any page.
	Messages []OpenMessage `json:"messages"`
	// NextAfter continues the list. It is empty on the last page.
	NextAfter string `json:"nextAfter,omitempty"`
}

// Errors of OpenMessages.
var (
	// ErrNoGroup means that the tenant has no such queue, or the queue no such group.
	ErrNoGroup = errors.New("the queue has no such consumer group: run `waggle group list` to list the groups")
	// ErrNoPartition means that the queue has no such partition.
	ErrNoPartition = errors.New("the queue has no such partition: run `waggle queue describe` to list the partitions")
	// ErrBadAfter refuses a position that no page has returned.
	ErrBadAfter = errors.New("after must be the nextAfter value of the previous response")
)

// OpenMessages lists a group's open messages. Keys and transaction IDs come from the log, so a page ends early once
// 32 MiB of it have been read.
func (r *Reader) OpenMessages(ctx context.Context, tenant uuid.UUID, q OpenMessageQuery) (*OpenMessagePage, error) {
	return r.openMessages(ctx, tenant, q, maxPageBytes)
}

func (r *Reader) openMessages(
	ctx context.Context, tenant uuid.UUID, q OpenMessageQuery, maxBytes int,
) (*OpenMessagePage, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	start, err := parseAfter(q.After)
	if err != nil {
		return nil, err
	}

	group, err := store.FindOpenGroup(ctx, r.db, pg.QueueName{Tenant: tenant, Name: q.Queue}, storable(q.Group),
		q.Partition)
	switch {
	case err != nil:
		return nil, failed("find group", err)
	case group == nil:
		return nil, ErrNoGroup
	case q.Partition != nil && group.Partition == 0:
		return nil, ErrNoPartition
	}

	page := &OpenMessagePage{Delivery: group.Delivery, At: Moment(group.Now), Messages: []OpenMessage{}}
	selection := &openSelection{from: start, state: q.State, limit: max(q.Limit, 1)}
	if q.State == OpenCancelled {
		if err := r.selectCancelled(ctx, group, selection); err != nil {
			return nil, failed("read cancellations", err)
		}
	}
	lister, err := r.viewOpen(ctx, tenant, group, selection)
	if err != nil {
		return nil, failed("read open messages", err)
	}
	page.Counts = selection.tally.counts

	var described []*OpenMessage
	chosen := selection.entries
	for i, entry := range chosen {
		message, err := lister.describe(ctx, entry)
		if err != nil {
			return nil, failed("read messages", err)
		}
		described = append(described, message)

		last := i == len(chosen)-1
		if last && selection.more || !last && lister.bytes >= maxBytes {
			page.NextAfter = formatAfter(entry.position())
			break
		}
	}

	lister.completeTiered(ctx, bodyWait)
	for _, message := range described {
		page.Messages = append(page.Messages, *message)
	}
	return page, nil
}

// openSelection keeps up to limit entries from a position on, in a state or in any if that is empty.
type openSelection struct {
	from  store.OffsetPlace
	state OpenState
	limit int

	entries []*openEntry
	// more says that others follow.
	more bool
	// tally also covers those that are not selected.
	tally openTally
}

func (s *openSelection) visit(entry *openEntry) {
	s.tally.add(entry)
	if s.state == OpenCancelled {
		return // see selectCancelled
	}
	if entry.compare(s.from) >= 0 && (s.state == "" || entry.state == s.state) {
		s.keep(entry)
	}
}

func (s *openSelection) keep(entry *openEntry) {
	s.more = len(s.entries) == s.limit
	if !s.more {
		s.entries = append(s.entries, entry)
	}
}

func (s *openSelection) chosen() []*openEntry { return s.entries }

func formatAfter(last store.OffsetPlace) string {
	return fmt.Sprintf(cursorFormat, last.Partition, last.Offset)
}

// parseAfter returns the position at which a page begins.
func parseAfter(after string) (at store.OffsetPlace, err error) {
	if after == "" {
		return at, nil
	}

	_, err = fmt.Sscanf(after, cursorFormat, &at.Partition, &at.Offset)
	if err != nil || formatAfter(at) != after || at.Partition < 0 || at.Offset < 0 || at.Offset > wireid.MaxOffset {
		return store.OffsetPlace{}, ErrBadAfter
	}
	at.Offset++
	return at, nil
}

// openLister turns entries into messages.
type openLister struct {
	reader *Reader
	queue  int64
	group  int64
	places map[int64]*place
	errors map[int64][]byte

	// partition, stored and opened are the segment that was read last. opened is nil if it cannot be decoded.
	partition int64
	stored    pg.Segment
	opened    *segment.Segment
	// bytes is the size of all that was read.
	bytes int

	// tiered are the segments that were loaded as references, and waiting has the described messages of each.
	tiered  []pg.Segment
	waiting []waitingMessages
}

// waitingMessages are those of one tiered segment.
type waitingMessages struct {
	partition int64
	messages  []*OpenMessage
}

// openVisitor sees each open message once, in order, and keeps a bounded number of them.
type openVisitor interface {
	visit(*openEntry)
	// chosen returns those that may be described. Nil entries are ignored.
	chosen() []*openEntry
}

// viewOpen scans a group's open messages, and returns a lister for those that the visitor has chosen.
func (r *Reader) viewOpen(
	ctx context.Context, tenant uuid.UUID, group *store.ViewedGroup, visitor openVisitor,
) (*openLister, error) {
	lister := &openLister{reader: r, queue: group.Queue, group: group.ID}
	var partitions []store.SegmentRef

	err := store.ViewOpenMessages(ctx, r.db, group.ID, func(view store.OpenView) error {
		scan := &openScan{group: group, visit: visitor.visit}
		err := view.Each(ctx, group.Partition, scan.add)
		if err != nil {
			return err
		}
		scan.finish()

		var ids []int64
		for _, entry := range visitor.chosen() {
			if entry != nil {
				ids = append(ids, entry.row.ID)
				partitions = append(partitions, store.SegmentRef{Partition: entry.row.Partition})
			}
		}
		lister.errors, err = view.Errors(ctx, ids)
		return err
	})
	if err != nil {
		return nil, err
	}

	lister.places, err = r.places(ctx, tenant, partitions)
	return lister, err
}

// describe returns nil for nil. A message that cannot be read is described without what the log has of it, so that
// a lost encryption key does not hide it. A tiered message lacks that too, until completeTiered is called.
func (l *openLister) describe(ctx context.Context, entry *openEntry) (*OpenMessage, error) {
	if entry == nil {
		return nil, nil
	}

	row := entry.row
	m := &OpenMessage{
		PartitionID: l.reader.ids.Partition(row.Partition), Offset: entry.offset, State: entry.state,
		Attempt: row.Attempts, Failures: row.Failures, Expiries: row.Expiries, Blocks: entry.behind,
		LastError: l.reader.keys.ShowError(l.queue, l.errors[row.ID]), Cancelling: row.Cancelled,
	}
	switch entry.state {
	case OpenLeased:
		m.LeaseID, m.LeaseExpiresAt = row.Lease, new(moment(row.Due))
	case OpenRetryWait:
		m.RetryAt = new(moment(row.Due))
	case OpenBehindKey:
		m.BehindOffset = new(entry.head.offset)
	case OpenReady, OpenCancelled:
	}
	if at := l.places[row.Partition]; at != nil {
		m.Partition = at.Partition
	}

	if row.Replayed {
		m.Replayed = true
		return m, l.describeReplay(ctx, entry.position(), m)
	}

	if err := l.load(ctx, entry.position()); err != nil {
		return nil, err
	}
	m.Encrypted = segment.IsSealed(l.stored.Body)

	if objectref.Is(l.stored.Body) {
		last := &l.waiting[len(l.waiting)-1]
		last.messages = append(last.messages, m)
	} else if l.opened != nil {
		m.identify(row.Partition, &l.stored, l.opened)
	}
	return m, nil
}

// completeTiered reads the bodies of all described messages that are tiered, in one batch.
func (l *openLister) completeTiered(ctx context.Context, wait time.Duration) {
	for i, failure := range l.reader.bodies(wait).resolve(ctx, l.tiered) {
		stored, waiting := &l.tiered[i], l.waiting[i]
		opened, err := l.reader.openSegment(l.queue, waiting.partition, stored)
		for _, m := range waiting.messages {
			m.ReadError = clientText(failure)
			if err == nil {
				m.identify(waiting.partition, stored, &opened)
			}
		}
	}
}

// identify sets the IDs and the key from the message's segment.
func (m *OpenMessage) identify(partition int64, stored *pg.Segment, opened *segment.Segment) {
	if index := int(m.Offset - stored.Base); index < opened.Len() {
		head := headOf(opened.Record(index), stored, m.Offset, partition)
		m.ID, m.TransactionID = head.ID.String(), strings.Clone(head.TransactionID)
		m.setKeyAndTask(head.Metadata)
	}
}

// load reads the segment that holds a position, unless that was read last.
func (l *openLister) load(ctx context.Context, at store.OffsetPlace) error {
	// A segment comes without its body for an offset below the log start, which may be inside it.
	loaded := l.partition == at.Partition && l.stored.Body != nil
	if loaded && at.Offset >= l.stored.Base && at.Offset < l.stored.Base+int64(l.stored.Count) {
		return nil
	}

	stored, _, err := store.SegmentAt(ctx, l.reader.db, at.Partition, at.Offset)
	if err != nil {
		return err
	}
	l.partition, l.stored, l.opened = at.Partition, stored, nil
	l.bytes += objectref.BodySize(stored.Body)
	if objectref.Is(stored.Body) {
		l.tiered = append(l.tiered, stored)
		l.waiting = append(l.waiting, waitingMessages{partition: at.Partition})
		return nil
	}
	if stored.Body == nil {
		return nil
	}

	if opened, err := l.reader.openSegment(l.queue, at.Partition, &stored); err == nil {
		l.opened = &opened
	}
	return nil
}
