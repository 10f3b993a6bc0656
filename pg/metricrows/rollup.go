package metricrows

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// RollUpMetrics sums the next whole hour up, and the one before it anew. Doing it twice changes nothing. An hour that
// was left in the middle, by this leader or another one, is continued there.
func RollUpMetrics(ctx context.Context, f *pg.Fenced) (rows int64, more bool, err error) {
	var last, next *time.Time
	err = f.Look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, sql("metric_rolled")).Scan(&last, &next)
	})
	for _, hour := range []*time.Time{last, next} {
		if err == nil && hour != nil {
			var summed int64
			summed, err = rollUpHour(ctx, f, *hour)
			rows += summed
		}
	}
	if err != nil {
		return rows, false, fmt.Errorf("roll up metrics: %w", err)
	}
	return rows, next != nil, nil
}

func rollUpHour(ctx context.Context, f *pg.Fenced, hour time.Time) (rows int64, err error) {
	var lowest, highest *int64
	err = f.Look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, sql("queue_metric_ends"), hour).Scan(&lowest, &highest)
	})
	if err == nil && highest != nil {
		rows, err = rollUpQueues(ctx, f, hour, *lowest, *highest)
	}
	if err != nil {
		return rows, err
	}
	brokers, err := rollUp(ctx, f, hour, 0, "broker_metric_roll_up") // the next time begins with the first queue
	return rows + brokers, err
}

// rollUpQueues sums an hour of the queues from lowest to highest up, fewer at a time where that takes too long.
func rollUpQueues(ctx context.Context, f *pg.Fenced, hour time.Time, lowest, highest int64) (rows int64, err error) {
	for width := highest - lowest + 1; lowest <= highest; {
		last := min(lowest+width-1, highest)
		summed, err := rollUp(ctx, f, hour, last, "queue_metric_roll_up", lowest, last)
		if width > 1 && ctx.Err() == nil && pg.StatementTimedOut(err) {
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
func rollUp(
	ctx context.Context, f *pg.Fenced, hour time.Time, done int64, name string, queues ...any,
) (rows int64, err error) {
	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, sql(name), append([]any{hour}, queues...)...)
		if err != nil {
			return err
		}
		rows = tag.RowsAffected()
		_, err = tx.Exec(ctx, sql("metric_summed_write"), hour, done)
		return err
	})
	return rows, err
}

const metricBatch = 2000

// MinutesKept is how long there are rows by the minute: one a queue and broker for each, which would be hundreds of
// millions in months. Those by the hour are kept longer.
const MinutesKept = 8 * 24 * time.Hour

// CleanMetrics deletes rows that are older than keep, and those by the minute after MinutesKept.
func CleanMetrics(ctx context.Context, f *pg.Fenced, keep time.Duration) (rows int64, more bool, err error) {
	minutesKept := min(keep, MinutesKept)
	rows, more, err = sweep.Run(ctx, f, sql("metric_clean"), metricBatch, keep.Seconds(), minutesKept.Seconds())
	if err != nil {
		return 0, false, fmt.Errorf("clean metrics: %w", err)
	}
	return rows, more, nil
}
