package metricrows

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// QueueActivity is what was done for a queue. Lag is how old messages were when they were popped; LagMax and Parked are
// the highest values, all others sums.
type QueueActivity struct {
	Queue             int64
	PushRequests      int64
	PushMessages      int64
	PopRequests       int64
	PopMessages       int64
	PopEmpty          int64
	AckRequests       int64
	AckSuccess        int64
	AckFailed         int64
	Transactions      int64
	PartitionsCreated int64
	DeadLetters       int64
	Expired           int64
	Completed         int64
	Evicted           int64
	RetentionSteps    int64
	LagCount          int64
	LagSumMillis      int64
	LagMaxMillis      int64
	Parked            int64
	// Conflated are messages that conflating groups were moved past without having been given them.
	Conflated int64
}

// fields are the numbers in the order of the columns.
func (a *QueueActivity) fields() []*int64 {
	return []*int64{
		&a.PushRequests, &a.PushMessages, &a.PopRequests, &a.PopMessages, &a.PopEmpty, &a.AckRequests, &a.AckSuccess,
		&a.AckFailed,
		&a.Transactions, &a.PartitionsCreated, &a.DeadLetters, &a.Expired, &a.Completed, &a.Evicted, &a.RetentionSteps,
		&a.LagCount, &a.LagSumMillis, &a.LagMaxMillis, &a.Parked, &a.Conflated,
	}
}

// BrokerActivity is how a broker was. Memory, PoolSize and PoolIdle are sums over Samples.
type BrokerActivity struct {
	Samples   int64
	CPUUser   time.Duration
	CPUSystem time.Duration
	Elapsed   time.Duration
	Memory    int64
	PoolSize  int64
	PoolIdle  int64
	DBErrors  int64
	// Transactions counts into the totals only.
	Transactions int64
}

// WriteMetrics adds what a broker did since its last call to the rows of this minute and to the totals.
func WriteMetrics(ctx context.Context, db *pg.DB, broker string, queues []QueueActivity, self BrokerActivity) error {
	ids := make([]int64, len(queues))
	var values []int64
	for i := range queues {
		ids[i] = queues[i].Queue
		for _, field := range queues[i].fields() {
			values = append(values, *field)
		}
	}
	err := db.Write(ctx, func(tx pg.Tx) error {
		batch := &pgx.Batch{}
		if len(ids) > 0 {
			batch.Queue(sql("queue_metric_write"), broker, ids, values)
		}
		batch.Queue(sql("metric_total_write"), values, self.DBErrors, self.Transactions)
		batch.Queue(sql("broker_metric_write"), broker, self.CPUUser.Milliseconds(), self.CPUSystem.Milliseconds(),
			self.Elapsed.Milliseconds(), self.Memory, self.PoolSize, self.PoolIdle, self.DBErrors)
		return tx.SendBatch(ctx, batch).Close()
	})
	if err != nil {
		return fmt.Errorf("write metrics: %w", err)
	}
	return nil
}
