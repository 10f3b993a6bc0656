package broker

import (
	"context"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// topicQueue returns a marked queue that has the partition and writes at least the given record format.
func (svc *produceService) topicQueue(ctx context.Context, key queueKey, partition int, format int16) (*queue, error) {
	if partition < 0 || !contract.ValidName(key.name) {
		return nil, contract.ErrUnknownTopic
	}
	usable := func(q *queue) bool {
		return q.options.Topic() && q.format >= format && partition < q.options.KeyPartitions
	}

	var marked int64
	for range maxPlacings {
		if q := svc.catalog.cached(key); q != nil && usable(q) {
			return q, pg.Rely(ctx, q.history)
		}

		q, err := svc.catalog.refresh(ctx, key)
		switch {
		case err != nil:
			return nil, err
		case q == nil || partition >= q.options.KeyPartitions:
			return nil, contract.ErrUnknownTopic
		case usable(q):
			return q, nil
		case marked == q.id && q.format < format:
			return nil, errDowngrading
		}

		err = svc.slots.ForQueue(ctx, q.activity, func() error { return svc.markTopic(ctx, q, format) })
		if err != nil {
			return nil, err
		}
		marked = q.id
	}
	return nil, contract.ErrContention
}

// markTopic runs in the queue's turn. It caches the marked queue, so that the callers behind it need not write again.
func (svc *produceService) markTopic(ctx context.Context, q *queue, format int16) error {
	if known := svc.catalog.newest(q); known.options.Topic() && known.format >= format {
		return nil
	}

	mark := []byte(`{"` + options.TopicMarker + `":true}`)
	if err := svc.db.MarkQueue(ctx, q.id, format, mark); err != nil {
		return err
	}
	_, err := svc.catalog.refresh(ctx, q.queueKey)
	return err
}
