package broker

import (
	"context"
	"errors"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/wireid"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// ReplayRequest names a dead letter, by its own id or by its message. Queue and Partition, where they are not nil, say
// where it goes instead of where it came from.
type ReplayRequest struct {
	Tenant        uuid.UUID
	ID            string
	PartitionID   string
	TransactionID string
	Queue         *string
	Partition     *string
	// Scope defaults to ScopeQueue. ScopeGroup allows neither Queue nor Partition.
	Scope ReplayScope
}

// Replayed is a dead letter that is a message again. Duplicate says that an earlier replay had written it.
type Replayed struct {
	ID            int64
	Queue         string
	Partition     string
	Group         string
	TransactionID string

	As        PushResult
	Offset    int64
	Duplicate bool
}

// ErrNoDeadLetter says that there is no such dead letter, or not any more.
var ErrNoDeadLetter = errors.New("no such dead letter")

// Replay moves a dead letter back into a log: it appends the message, for all groups, and removes the row in one
// transaction. The new message's transaction id follows from the row, so that nothing is written twice. An encrypted
// dead letter is stored encrypted in any queue.
//
// With ScopeGroup nothing is appended, and the result describes the original message. Its errors then include
// ErrReplayRefused and pg.ErrNotFinalized.
func (b *Broker) Replay(ctx context.Context, r ReplayRequest) (_ Replayed, err error) {
	ctx = pg.OneHistory(ctx)
	if err := r.check(); err != nil {
		return Replayed{}, err
	}
	letter, err := b.findLetter(ctx, r)
	if err != nil {
		return Replayed{}, err
	}

	ctx, work := audit.Begin(ctx, r.change(letter))
	defer func() { work.End(ctx, err) }()

	if r.Scope == ScopeGroup {
		return b.replayForGroup(ctx, r.Tenant, letter)
	}

	place := letterPlace{letter.QueueID, letter.PartitionID, letter.Offset, letter.Group}
	metadata, payload, err := b.openLetter(place, letter.Payload, letter.Sealed)
	if err != nil {
		return Replayed{}, sealedError(letter.Queue, err)
	}
	item := PushItem{
		Queue: letter.Queue, Partition: letter.Partition, Payload: payload, Metadata: metadata,
		TransactionID: jobinfo.CopyPrefix + strconv.FormatInt(letter.ID, 10), HasTransactionID: true,
	}
	if err := b.markCopy(ctx, letter, &item); err != nil {
		return Replayed{}, unavailable(err)
	}
	if r.Queue != nil {
		item.Queue = *r.Queue
	} else if item.Queue, err = b.replayQueue(ctx, r.Tenant, letter); err != nil {
		return Replayed{}, unavailable(err)
	}
	if err := grant.Require(ctx, grant.ToProduce(item.Queue)); err != nil {
		return Replayed{}, err
	}
	if r.Partition != nil {
		item.Partition = *r.Partition
	}
	pushed := make([]PushResult, 1)
	u := &bundle{b: b, tenant: r.Tenant, dropDuplicates: true, alwaysSealed: letter.Sealed}
	u.push([]PushItem{item}, pushed, letter.ProducerSub)
	u.also = func(_ context.Context, tx *pg.BundleTx) error {
		there, err := tx.TakeDeadLetter(letter.ID)
		if err == nil && !there {
			err = ErrNoDeadLetter
		}
		return err
	}
	if err := u.run(ctx); err != nil {
		if errors.Is(err, ErrNoDeadLetter) {
			return Replayed{}, err
		}
		audit.NoteFailure(ctx, err)
		return Replayed{}, u.failure(err)
	}
	audit.CountCommitted(ctx, "deadLetters", 1)
	u.countPushes()
	b.metrics.pushed(pushed)
	out := Replayed{
		ID: letter.ID, Queue: item.Queue, Partition: u.pushes[0].partition, Group: letter.Group,
		TransactionID: letter.TransactionID,
		As:            pushed[0], Offset: -1, Duplicate: pushed[0].Status == Duplicate,
	}
	if at, ok := wireid.ParseMessage(out.As.MessageID); ok {
		out.Offset = at.Offset
	}
	return out, nil
}

// markCopy names the original in the copy of a job, so that a batch counts only one of them. The messages of a queue
// without jobs keep their headers.
func (b *Broker) markCopy(ctx context.Context, letter *pg.ListedDeadLetter, item *PushItem) error {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	hasJobs, err := store.HasGroups(ctx, b.db, letter.QueueID)
	if err != nil || !hasJobs {
		return err
	}

	var earlier string
	var headers, headerBytes int
	for name, value := range item.Metadata.Headers() {
		if string(name) == jobinfo.ReplayOfHeader {
			earlier = string(value)
			continue
		}
		headers++
		headerBytes += len(name) + len(value)
	}

	replayOf, suffix := jobinfo.NameOriginal(jobinfo.OriginalID(letter.TransactionID, earlier), headers, headerBytes)
	item.TransactionID += suffix
	item.Metadata = item.Metadata.WithoutHeader(jobinfo.ReplayOfHeader)
	if replayOf != "" {
		item.Metadata = item.Metadata.WithHeader([]byte(jobinfo.ReplayOfHeader), []byte(replayOf))
	}
	return nil
}

func (b *Broker) findLetter(ctx context.Context, r ReplayRequest) (*pg.ListedDeadLetter, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	id, err := strconv.ParseInt(r.ID, 10, 64)
	if r.ID == "" {
		id, err = b.newestLetter(ctx, r)
	} else if err != nil {
		return nil, ErrNoDeadLetter
	}
	if err != nil {
		return nil, err
	}
	letter, err := b.db.FindDeadLetter(ctx, r.Tenant, id)
	switch {
	case err != nil:
		return nil, unavailable(err)
	case letter == nil:
		return nil, ErrNoDeadLetter
	}
	return letter, grant.Require(ctx, grant.ToManage(letter.Queue))
}

// newestLetter finds the dead letter of a message.
func (b *Broker) newestLetter(ctx context.Context, r ReplayRequest) (int64, error) {
	wire, err := uuid.Parse(r.PartitionID)
	if err != nil {
		return 0, ErrNoDeadLetter
	}
	partition, ok := b.ids.OpenPartition(wire)
	if !ok {
		return 0, ErrNoDeadLetter
	}
	message, err := uuid.Parse(r.TransactionID)
	if err != nil {
		message = uuid.Nil
	}
	buried, err := b.db.FindBuried(ctx, r.Tenant, partition, storableText(r.TransactionID), message)
	switch {
	case err != nil:
		return 0, unavailable(err)
	case buried == nil:
		return 0, ErrNoDeadLetter
	}
	return buried.ID, nil
}
