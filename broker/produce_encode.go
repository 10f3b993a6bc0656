package broker

import (
	"context"
	"errors"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/pg"
)

// EncodeProduce returns the segments of each batch as Produce would store them, and the history of their row IDs.
// The transaction that stores them must check the queue's version; after a mismatch, call HandleInvalidation.
// Its errors are those of Produce.
func (b *Broker) EncodeProduce(ctx context.Context, request ProduceRequest) ([][]pg.Append, pg.History, error) {
	call := newProduceCall(b, request)
	for range maxPlacings {
		err := b.db.Reloading(ctx, call.resolve)
		if err == nil {
			err = b.checkRoom(call.queue, errReroute)
		}
		if errors.Is(err, errReroute) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}

		batches, err := call.encode()
		return batches, call.partition.history, err
	}
	return nil, 0, errContention
}

func (c *produceCall) encode() ([][]pg.Append, error) {
	batches := make([][]pg.Append, len(c.Batches))
	for i, batch := range c.Batches {
		for _, records := range batch.Segments {
			body, err := c.bodyOf(records)
			if err != nil {
				return nil, err
			}
			batches[i] = append(batches[i], pg.Append{
				Partition: c.partition.id, Queue: c.queue.id, Version: c.queue.version, Format: c.queue.format,
				Count: records.Len(), Size: records.Size(), IDs: records.IDs(), Body: body,
				MaxTimestamp: records.MaxTimestamp(c.queue.format),
			})
		}
	}
	return batches, nil
}

func (c *produceCall) bodyOf(records *segment.Builder) ([]byte, error) {
	if c.queue.options.EncryptionEnabled {
		return c.partition.packer.Sealed(records, c.b.config.Keys.Segment(c.queue.id, c.partition.id))
	}
	return c.partition.packer.Body(records, c.queue.format), nil
}

// AnnounceProduced wakes the consumers of a partition on all brokers, and counts records that the caller has appended.
func (b *Broker) AnnounceProduced(tenant uuid.UUID, at TopicPartition, records int) {
	partition := strconv.Itoa(at.Partition)
	b.HandleWake(&tenant, at.Topic, partition)
	b.sendPushWake(PushWake{Tenant: tenant, Queue: at.Topic, Partition: partition})

	b.metrics.pushes[string(Queued)].Add(float64(records))
	if q := b.catalog.cached(queueKey{tenant, at.Topic}); q != nil {
		q.activity.pushed(records)
	}
}
