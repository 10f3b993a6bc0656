package produce

import (
	"context"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// TopicQueue returns a marked queue that has the partition and writes at least the given record format.
func (svc *Service) TopicQueue(
	ctx context.Context, key catalog.QueueKey, partition int, format int16,
) (*catalog.Queue, error) {
	if partition < 0 || !contract.ValidName(key.Name) {
		return nil, contract.ErrUnknownTopic
	}
	usable := func(q *catalog.Queue) bool {
		return q.Options.Topic() && q.Format >= format && partition < q.Options.KeyPartitions
	}

	var marked int64
	for range commit.MaxAttempts {
		if q := svc.catalog.Cached(key); q != nil && usable(q) {
			return q, pg.Rely(ctx, q.History)
		}

		q, err := svc.catalog.Refresh(ctx, key)
		switch {
		case err != nil:
			return nil, err
		case q == nil || partition >= q.Options.KeyPartitions:
			return nil, contract.ErrUnknownTopic
		case usable(q):
			return q, nil
		case marked == q.ID && q.Format < format:
			return nil, commit.ErrDowngrading
		}

		err = svc.slots.ForQueue(ctx, q.Activity, func() error { return svc.markTopic(ctx, q, format) })
		if err != nil {
			return nil, err
		}
		marked = q.ID
	}
	return nil, contract.ErrContention
}

// markTopic runs in the queue's turn. It caches the marked queue, so that the callers behind it need not write again.
func (svc *Service) markTopic(ctx context.Context, q *catalog.Queue, format int16) error {
	if known := svc.catalog.Newest(q); known.Options.Topic() && known.Format >= format {
		return nil
	}

	mark := []byte(`{"` + options.TopicMarker + `":true}`)
	if err := svc.db.MarkQueue(ctx, q.ID, format, mark); err != nil {
		return err
	}
	_, err := svc.catalog.Refresh(ctx, q.QueueKey)
	return err
}
