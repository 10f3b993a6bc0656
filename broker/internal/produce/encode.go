package produce

import (
	"context"
	"errors"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// EncodeProduce returns the segments of each batch as Produce would store them, and the history of their row IDs.
// The transaction that stores them must check the queue's version; after a mismatch, call HandleInvalidation.
// Its errors are those of Produce.
func (svc *Service) EncodeProduce(ctx context.Context, request ProduceRequest) ([][]pg.Append, pg.History, error) {
	call := newProduceCall(svc, request)
	for range commit.MaxAttempts {
		err := svc.db.Reloading(ctx, call.resolve)
		if err == nil {
			err = svc.commits.CheckRoom(call.queue, commit.ErrReroute)
		}
		if errors.Is(err, commit.ErrReroute) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}

		batches, err := call.encode()
		return batches, call.partition.History, err
	}
	return nil, 0, contract.ErrContention
}

func (c *produceCall) encode() ([][]pg.Append, error) {
	batches := make([][]pg.Append, len(c.Batches))
	for i, batch := range c.Batches {
		for _, records := range batch.Segments {
			body, err := c.svc.commits.Encode(c.queue, c.partition, records, false)
			if err != nil {
				return nil, err
			}
			batches[i] = append(batches[i], pg.Append{
				Partition: c.partition.ID, Queue: c.queue.ID, Version: c.queue.Version, Format: c.queue.Format,
				Count: records.Len(), Size: records.Size(), IDs: records.IDs(), Body: body,
				MaxTimestamp: records.MaxTimestamp(c.queue.Format),
			})
		}
	}
	return batches, nil
}
