package pg

import (
	"context"
	"fmt"
	"time"

	"waggle/internal/domain/grant"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"waggle/internal/storage/sweep"
)

// QueueActivity is what was done for a queue. Lag is how old messages were when they were popped; LagMax and Parked are the
// highest values, all others sums.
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
		&a.PushRequests, &a.PushMessages, &a.PopRequests, &a.PopMessages, &a.PopEmpty, &a.AckRequests, &a.AckSuccess, &a.AckFailed,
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
func (d *DB) WriteMetrics(ctx context.Context, broker string, queues []QueueActivity, self BrokerActivity) error {
	ids := make([]int64, len(queues))
	var values []int64
	for i := range queues {
		ids[i] = queues[i].Queue
		for _, field := range queues[i].fields() {
			values = append(values, *field)
		}
	}
	err := d.write(ctx, func(tx pgx.Tx) error {
		batch := &pgx.Batch{}
		if len(ids) > 0 {
			batch.Queue(statement("queue_metric_write"), broker, ids, values)
		}
		batch.Queue(statement("metric_total_write"), values, self.DBErrors, self.Transactions)
		batch.Queue(statement("broker_metric_write"), broker, self.CPUUser.Milliseconds(), self.CPUSystem.Milliseconds(),
			self.Elapsed.Milliseconds(), self.Memory, self.PoolSize, self.PoolIdle, self.DBErrors)
		return tx.SendBatch(ctx, batch).Close()
	})
	if err != nil {
		return fmt.Errorf("write metrics: %w", err)
	}
	return nil
}

// SeriesFilter says which rows to read. Nil fields select all; Minutes is what a row covers, Step what a bucket does.
type SeriesFilter struct {
	Minutes   int
	Step      int
	From, To  time.Time
	Tenant    *uuid.UUID
	Queue     *string
	Namespace *string
	Task      *string
	ByQueue   bool
	ByBroker  bool
	// Queues, if set, selects several queues.
	Queues *[]string
}

// QueuePoint is a bucket of a series, of one queue and broker or, without a name, of all.
type QueuePoint struct {
	Bucket time.Time
	Name   string
	Broker string
	QueueActivity
}

// QueueSeries reads what was done, newest first.
func (d *DB) QueueSeries(ctx context.Context, f SeriesFilter) ([]QueuePoint, error) {
	return collect(ctx, d.pool, "queue_metric_read", func(row pgx.CollectableRow) (p QueuePoint, err error) {
		into := []any{&p.Bucket, &p.Name, &p.Broker}
		for _, field := range p.fields() {
			into = append(into, field)
		}
		err = row.Scan(into...)
		return p, err
	}, f.Minutes, f.From, f.To, f.Step, (*[16]byte)(f.Tenant), f.Queue, f.Namespace, f.Task,
		f.ByQueue, f.ByBroker, f.Queues, grant.Inspectable(ctx))
}

// BrokerPoint is a bucket of one broker's series.
type BrokerPoint struct {
	Bucket time.Time
	Broker string
	BrokerActivity
}

// BrokerSeries reads how brokers were, newest first.
func (d *DB) BrokerSeries(ctx context.Context, f SeriesFilter) ([]BrokerPoint, error) {
	return collect(ctx, d.pool, "broker_metric_read", func(row pgx.CollectableRow) (p BrokerPoint, err error) {
		var user, system, elapsed int64
		err = row.Scan(&p.Bucket, &p.Broker, &p.Samples, &user, &system, &elapsed, &p.Memory, &p.PoolSize, &p.PoolIdle, &p.DBErrors)
		p.CPUUser, p.CPUSystem = time.Duration(user)*time.Millisecond, time.Duration(system)*time.Millisecond
		p.Elapsed = time.Duration(elapsed) * time.Millisecond
		return p, err
	}, f.Minutes, f.From, f.To, f.Step)
}

// RollUpMetrics sums the next whole hour up, and the one before it anew. Doing it twice changes nothing. An hour that was left in the middle, by
// this leader or another one, is continued there.
func (f *Fenced) RollUpMetrics(ctx context.Context) (rows int64, more bool, err error) {
	var last, next *time.Time
	err = f.look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement("metric_rolled")).Scan(&last, &next)
	})
	for _, hour := range []*time.Time{last, next} {
		if err == nil && hour != nil {
			var summed int64
			summed, err = f.rollUpHour(ctx, *hour)
			rows += summed
		}
	}
	if err != nil {
		return rows, false, fmt.Errorf("roll up metrics: %w", err)
	}
	return rows, next != nil, nil
}

func (f *Fenced) rollUpHour(ctx context.Context, hour time.Time) (rows int64, err error) {
	var lowest, highest *int64
	err = f.look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement("queue_metric_ends"), hour).Scan(&lowest, &highest)
	})
	if err == nil && highest != nil {
		rows, err = f.rollUpQueues(ctx, hour, *lowest, *highest)
	}
	if err != nil {
		return rows, err
	}
	brokers, err := f.rollUp(ctx, hour, 0, "broker_metric_roll_up") // the next time begins with the first queue
	return rows + brokers, err
}

// rollUpQueues sums an hour of the queues from lowest to highest up, fewer at a time where that takes too long.
func (f *Fenced) rollUpQueues(ctx context.Context, hour time.Time, lowest, highest int64) (rows int64, err error) {
	for width := highest - lowest + 1; lowest <= highest; {
		last := min(lowest+width-1, highest)
		summed, err := f.rollUp(ctx, hour, last, "queue_metric_roll_up", lowest, last)
		if width > 1 && ctx.Err() == nil && statementTimedOut(err) {
			width = (width + 7) / 8
			continue
		}
		if err != nil {
			return rows, err
		}
		rows += summed
		lowest = last + 1
	}
	return rows, nil
}

// rollUp sums a part of an hour up, and notes that its queues are done up to the given one.
func (f *Fenced) rollUp(ctx context.Context, hour time.Time, done int64, name statementName, queues ...any) (rows int64, err error) {
	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, statement(name), append([]any{hour}, queues...)...)
		if err != nil {
			return err
		}
		rows = tag.RowsAffected()
		_, err = tx.Exec(ctx, statement("metric_summed_write"), hour, done)
		return err
	})
	return rows, err
}

const metricBatch = 2000

// MinutesKept is how long there are rows by the minute: one a queue and broker for each, which would be hundreds of millions in months. Those
// by the hour are kept longer.
const MinutesKept = 8 * 24 * time.Hour

// CleanMetrics deletes rows that are older than keep, and those by the minute after MinutesKept.
func (f *Fenced) CleanMetrics(ctx context.Context, keep time.Duration) (rows int64, more bool, err error) {
	minutesKept := min(keep, MinutesKept)
	rows, more, err = sweep.Run(ctx, f, statement("metric_clean"), metricBatch, keep.Seconds(), minutesKept.Seconds())
	if err != nil {
		return 0, false, fmt.Errorf("clean metrics: %w", err)
	}
	return rows, more, nil
}

// QueueMinute is the last whole minute of the queues with a name; the empty name stands for all that are not shown alone.
type QueueMinute struct {
	Name string
	QueueActivity
	Letters int64
	Age     float64
}

// QueueMinutes reads it, for limit names at most.
func (d *DB) QueueMinutes(ctx context.Context, limit int) ([]QueueMinute, error) {
	return collect(ctx, d.pool, "queue_minutes", func(row pgx.CollectableRow) (m QueueMinute, err error) {
		err = row.Scan(&m.Name, &m.PushMessages, &m.PushRequests, &m.PopMessages, &m.PopEmpty, &m.AckSuccess, &m.AckFailed, &m.Transactions,
			&m.Parked, &m.LagSumMillis, &m.LagCount, &m.LagMaxMillis, &m.Letters, &m.Conflated, &m.Age)
		return m, err
	}, limit)
}

// ClusterTotals is what the whole cluster has ever done, as far as brokers have written it.
type ClusterTotals struct {
	PushRequests int64
	PushMessages int64
	PopRequests  int64
	PopMessages  int64
	AckRequests  int64
	AckSuccess   int64
	AckFailed    int64
	Transactions int64
	DeadLetters  int64
	DBErrors     int64
}

// ClusterTotals reads it.
func (d *DB) ClusterTotals(ctx context.Context) (t ClusterTotals, err error) {
	rows, err := d.pool.Query(ctx, statement("metric_totals"))
	if err == nil {
		t, err = pgx.CollectExactlyOneRow(rows, pgx.RowToStructByPos[ClusterTotals])
	}
	if err != nil {
		return ClusterTotals{}, fmt.Errorf("read totals: %w", err)
	}
	return t, nil
}
