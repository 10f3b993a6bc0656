package metricrows

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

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
func QueueSeries(ctx context.Context, db *pg.DB, f SeriesFilter) ([]QueuePoint, error) {
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (p QueuePoint, err error) {
		into := []any{&p.Bucket, &p.Name, &p.Broker}
		for _, field := range p.fields() {
			into = append(into, field)
		}
		err = row.Scan(into...)
		return p, err
	}, sql("queue_metric_read"), f.Minutes, f.From, f.To, f.Step, (*[16]byte)(f.Tenant), f.Queue, f.Namespace, f.Task,
		f.ByQueue, f.ByBroker, f.Queues, grant.Inspectable(ctx))
}

// BrokerPoint is a bucket of one broker's series.
type BrokerPoint struct {
	Bucket time.Time
	Broker string
	BrokerActivity
}

// BrokerSeries reads how brokers were, newest first.
func BrokerSeries(ctx context.Context, db *pg.DB, f SeriesFilter) ([]BrokerPoint, error) {
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (p BrokerPoint, err error) {
		var user, system, elapsed int64
		err = row.Scan(&p.Bucket, &p.Broker, &p.Samples, &user, &system, &elapsed, &p.Memory, &p.PoolSize, &p.PoolIdle,
			&p.DBErrors)
		p.CPUUser, p.CPUSystem = time.Duration(user)*time.Millisecond, time.Duration(system)*time.Millisecond
		p.Elapsed = time.Duration(elapsed) * time.Millisecond
		return p, err
	}, sql("broker_metric_read"), f.Minutes, f.From, f.To, f.Step)
}

// QueueMinute is the last whole minute of the queues with a name; the empty name stands for all that are not shown
// alone.
type QueueMinute struct {
	Name string
	QueueActivity
	Letters int64
	Age     float64
}

// QueueMinutes reads it, for limit names at most.
func QueueMinutes(ctx context.Context, db *pg.DB, limit int) ([]QueueMinute, error) {
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (m QueueMinute, err error) {
		err = row.Scan(&m.Name, &m.PushMessages, &m.PushRequests, &m.PopMessages, &m.PopEmpty, &m.AckSuccess,
			&m.AckFailed, &m.Transactions,
			&m.Parked, &m.LagSumMillis, &m.LagCount, &m.LagMaxMillis, &m.Letters, &m.Conflated, &m.Age)
		return m, err
	}, sql("queue_minutes"), limit)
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

// ReadClusterTotals reads it.
func ReadClusterTotals(ctx context.Context, db *pg.DB) (t ClusterTotals, err error) {
	rows, err := db.General().Query(ctx, sql("metric_totals"))
	if err == nil {
		t, err = pgx.CollectExactlyOneRow(rows, pgx.RowToStructByPos[ClusterTotals])
	}
	if err != nil {
		return ClusterTotals{}, fmt.Errorf("read totals: %w", err)
	}
	return t, nil
}
