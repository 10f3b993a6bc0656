package broker

import (
	"context"
	"encoding/binary"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/pg"
)

// DestinationGroup begins the name of a destination's consumer group.
const DestinationGroup = "destination:"

// replayQueue returns where a dead letter is replayed to. That of a destination goes to its retry queue, which no other group consumes.
func (b *Broker) replayQueue(ctx context.Context, tenant uuid.UUID, letter *pg.ListedDeadLetter) (string, error) {
	suffix := ".retry." + letter.Group
	if !strings.HasPrefix(letter.Group, DestinationGroup) || strings.HasSuffix(letter.Queue, suffix) {
		return letter.Queue, nil
	}
	// Only a running destination creates that queue. An ordinary group with such a name keeps the ordinary replay.
	q, err := b.catalog.find(ctx, queueKey{tenant, letter.Queue + suffix})
	if q == nil {
		return letter.Queue, err
	}
	if letter.Sealed {
		_, err = b.Configure(ctx, ConfigureRequest{Tenant: tenant, Queue: q.name, Options: map[string]any{"encryptionEnabled": true}})
	}
	return q.name, err
}

// Reject stores a dead letter for a message that never entered the log. Repeating it with the same transaction ID stores no second one.
func (b *Broker) Reject(ctx context.Context, tenant uuid.UUID, item PushItem, group, cause string) error {
	return b.db.Reloading(ctx, func(ctx context.Context) error { return b.reject(ctx, tenant, item, group, cause) })
}

func (b *Broker) reject(ctx context.Context, tenant uuid.UUID, item PushItem, group, cause string) error {
	// No append checks the queue's version here, so the cached options could miss that encryption has been enabled.
	b.catalog.invalidate(queueKey{tenant, item.Queue})
	groups, err := b.resolveAccepted(ctx, []Accepted{{PushItem: item, Tenant: tenant}}, make([]PushResult, 1))
	if err != nil {
		return err
	}
	hash := segment.HashOf(item.TransactionID)
	letter := pg.DeadLetter{
		Queue: groups[0].queue.id, Partition: groups[0].partition.id, Group: group, MessageID: uuid.New(), TransactionID: item.TransactionID,
		Payload: item.Payload, Error: cause, PushedAt: time.Now(),
		Offset: -1 - int64(binary.BigEndian.Uint64(hash[:])>>12), // no record has a negative offset
	}
	if err := b.letterPayload(groups[0].queue, &letter, item.Metadata, false); err != nil {
		return err
	}
	return b.Append(ctx, AppendRequest{Claim: func(_ context.Context, tx *pg.BundleTx) error { tx.Bury(letter); return nil }})
}
