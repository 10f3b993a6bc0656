package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/feature/admin/store"
	"waggle/pg"
)

// Message is all there is to say about one message.
type Message struct {
	MessageHead
	MessageOrigin
	Status         MessageStatus
	LeaseExpiresAt time.Time
	Groups         []GroupView
	Mode           Mode
	Config         QueueConfig
	// Error and RetryCount are those of the newest dead letter; Error is nil without one.
	Error      *string
	RetryCount int
}

// QueueConfig is what a message's queue says about consuming it.
type QueueConfig struct {
	LeaseTime  int64 `json:"leaseTime"`
	RetryLimit int64 `json:"retryLimit"`
	RetryDelay int64 `json:"retryDelay"`
	TTL        int64 `json:"ttl"`
	Priority   int64 `json:"priority"`
}

// ErrUndecodable says that a message is there and cannot be read: it is damaged, or of a newer build.
var ErrUndecodable = errors.New("frame decode failed")

func (r *Reader) queueConfig(stored []byte) (config QueueConfig, err error) {
	options, _, err := r.resolve(stored)
	if err != nil {
		return config, err
	}
	return config, json.Unmarshal(options, &config)
}

// allAges is further back than any segment.
const allAges = 100 * 365 * 24 * time.Hour

// Message describes one message, in the log or as a dead letter; nil when the tenant has none of that name there.
func (r *Reader) Message(ctx context.Context, tenant, partition uuid.UUID, transactionID string) (*Message, error) {
	return r.message(ctx, tenant, partition, transactionID, r.read)
}

// logSearch is read or readByID.
type logSearch func(ctx context.Context, m *Message, at *place, id string) (offset int64, err error)

func (r *Reader) message(ctx context.Context, tenant, partition uuid.UUID, transactionID string, search logSearch,
) (*Message, error) {
	id, ok := r.ids.OpenPartition(partition)
	if !ok {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	places, err := r.places(ctx, tenant, []store.SegmentRef{{Partition: id}})
	if err != nil {
		return nil, failed("find message", err)
	}
	at := places[id]
	if at == nil {
		return nil, nil
	}
	m := &Message{MessageOrigin: at.origin(), Config: at.config}
	messageID, err := uuid.Parse(transactionID)
	if err != nil {
		messageID = uuid.Nil
	}
	letter, err := r.db.FindBuried(ctx, tenant, id, storable(transactionID), messageID)
	if err != nil {
		return nil, failed("find message", err)
	}
	offset, err := search(ctx, m, at, transactionID)
	if err == nil && offset < 0 && messageID != uuid.Nil {
		offset, err = r.readRecorded(ctx, tenant, m, at, messageID)
	}
	if err != nil && !isUnreadable(err) {
		return nil, failed("find message", err)
	}
	if letter != nil && offset >= 0 && offset != letter.Offset {
		letter = nil // of an older message with the same id
	}
	switch {
	case letter != nil:
		m.bury(letter, r.keys)
		if offset < 0 || err != nil {
			offset = letter.Offset
			r.exhume(m, at, letter)
		}
	case err != nil:
		return nil, err
	case offset < 0:
		return nil, nil
	}
	if err := r.judge(ctx, tenant, m, at, offset); err != nil {
		return nil, failed("find message", err)
	}
	if letter != nil {
		m.Status = MessageDeadLetter
	}
	return m, nil
}

// read fills in what the log has of the message, and returns its offset; -1 when the log has nothing of it.
func (r *Reader) read(ctx context.Context, m *Message, at *place, transactionID string) (offset int64, err error) {
	hash := segment.HashOf(transactionID)
	found, err := r.db.FindIDs(ctx, []pg.IDQuery{{Partition: at.PartitionID, Low: 0, High: wireid.MaxOffset, Hash: hash[:]}}, allAges)
	if err != nil {
		return -1, err
	}
	if len(found) > 0 {
		return r.readAt(ctx, m, at, found[0].Offset, nil)
	}
	id, err := uuid.Parse(transactionID)
	if err != nil {
		return -1, nil
	}
	place, ok := wireid.ParseMessage(id)
	if !ok || place.Partition != at.PartitionID {
		return -1, nil
	}
	return r.readAt(ctx, m, at, place.Offset, &id)
}

// readByID is read for what is probably a message ID. If that names a position in the partition, it spares the search
// through the partition's transaction IDs.
func (r *Reader) readByID(ctx context.Context, m *Message, at *place, text string) (offset int64, err error) {
	id, _ := uuid.Parse(text) // other text differs from id.String()
	position, ok := wireid.ParseMessage(id)
	if ok && position.Partition == at.PartitionID && id.String() == text {
		offset, err = r.readAt(ctx, m, at, position.Offset, &id)
		if offset >= 0 || err != nil {
			return offset, err
		}
	}
	return r.read(ctx, m, at, text)
}

// readRecorded is read for a message ID that encodes no position.
func (r *Reader) readRecorded(
	ctx context.Context, tenant uuid.UUID, m *Message, at *place, id uuid.UUID,
) (int64, error) {
	offset, err := r.recordedOffset(ctx, tenant, at.PartitionID, id)
	if offset < 0 {
		return -1, err
	}
	return r.readAt(ctx, m, at, offset, &id)
}

// readAt reads the record at an offset; with an id, only if that is the message's.
func (r *Reader) readAt(ctx context.Context, m *Message, at *place, offset int64, id *uuid.UUID) (int64, error) {
	stored, found, err := store.SegmentAt(ctx, r.db, at.PartitionID, offset)
	if err != nil || !found || stored.Body == nil {
		return -1, err
	}
	if err := r.resolveOne(ctx, &stored, bodyWait); err != nil {
		return offset, err
	}

	opened, err := r.openRecord(at.QueueID, at.PartitionID, &stored, int(offset-stored.Base))
	if err != nil {
		return offset, fmt.Errorf("%w: %w", ErrUndecodable, err)
	}
	head := headOf(opened.Record(0), &stored, offset, at.PartitionID)
	if opened.Removed(0) || id != nil && head.ID != *id {
		return -1, nil
	}
	m.MessageHead = head
	m.Encrypted = segment.IsSealed(stored.Body)
	return offset, nil
}

func (m *Message) bury(letter *pg.BuriedMessage, keys *seal.Keyring) {
	text := keys.ShowError(letter.QueueID, letter.Error)
	m.Error, m.RetryCount = &text, letter.RetryCount
}

// exhume fills in the message from its dead letter: the log has it no longer.
func (r *Reader) exhume(m *Message, at *place, letter *pg.BuriedMessage) {
	metadata, payload, err := r.openBuried(at.PartitionID, letter)
	if err != nil {
		payload = nil // what is known of the message is shown all the same
	}
	m.MessageHead = MessageHead{
		ID: letter.MessageID, TransactionID: letter.TransactionID, ProducerSub: letter.ProducerSub, CreatedAt: letter.PushedAt,
		Payload: payload, Metadata: metadata, Encrypted: letter.Sealed,
	}
	if place, ok := wireid.ParseMessage(letter.MessageID); ok && place.Partition == at.PartitionID && place.Offset == letter.Offset {
		m.CreatedAt = time.UnixMilli(place.Millis)
	}
}

// judge fills in what the groups think.
func (r *Reader) judge(ctx context.Context, tenant uuid.UUID, m *Message, at *place, offset int64) error {
	known := standings{}
	if err := known.meet(ctx, r.db,
		[]store.SegmentRef{{Partition: at.PartitionID, Base: offset, Count: 1}}); err != nil {
		return err
	}
	judged := known[at.PartitionID].judge(offset)
	m.Status, m.LeaseExpiresAt, m.Groups = judged.status, judged.leaseExpiresAt, known[at.PartitionID].views(offset)
	var err error
	m.Mode, err = r.mode(ctx, tenant, &at.Queue, nil, nil)
	return err
}
