package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// KnownHead names a partition and the offset below which the caller knows its transaction IDs. A negative Offset asks
// for no IDs.
type KnownHead struct {
	Queue, Partition, Offset int64
}

// LogNews is what a partition holds beyond a KnownHead.
type LogNews struct {
	// Exists is false if the partition has been deleted.
	Exists bool
	// QueueVersion is the version of the queue's options, or 0 if the queue has been deleted.
	QueueVersion int64
	// Segments have no bodies. They include those that the transaction itself has appended.
	Segments []Segment
}

// IDsSince returns the news of each partition, at the index of its head. It takes a new snapshot and no lock.
func (t *BundleTx) IDsSince(ctx context.Context, heads []KnownHead) ([]LogNews, error) {
	var batch pgx.Batch
	news := QueueIDsSince(&batch, heads)
	if err := t.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}
	return news, nil
}

// QueueIDsSince adds the statement of IDsSince to a batch. Sending the batch fills in the result.
func QueueIDsSince(batch *pgx.Batch, heads []KnownHead) []LogNews {
	partitions := make([]int64, len(heads))
	queues := make([]int64, len(heads))
	offsets := make([]int64, len(heads))
	for i, head := range heads {
		partitions[i], queues[i], offsets[i] = head.Partition, head.Queue, head.Offset
	}

	news := make([]LogNews, len(heads))
	query := batch.Queue(statement("ids_since"), partitions, queues, offsets)
	query.Query(func(rows pgx.Rows) error { return scanLogNews(rows, news) })
	return news
}

func scanLogNews(rows pgx.Rows, news []LogNews) error {
	var (
		index   int
		exists  bool
		version int64
		s       Segment
	)
	columns := []any{&index, &exists, &version, &s.Base, &s.CreatedAt, &s.Count, &s.IDs}
	_, err := pgx.ForEachRow(rows, columns, func() error {
		news[index].Exists, news[index].QueueVersion = exists, version
		if s.Count > 0 {
			news[index].Segments = append(news[index].Segments, s)
		}
		s.IDs = nil
		return nil
	})
	if err != nil {
		return fmt.Errorf("read new transaction IDs: %w", err)
	}
	return nil
}
