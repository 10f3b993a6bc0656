package store

import (
	"context"
	"fmt"

	"waggle/pg"
)

// LeaseCounts are the live leases of queues: how many, over how many partitions, and the messages they cover.
type LeaseCounts struct {
	Active     int64
	Partitions int64
	Batch      int64
}

// CountLeases counts the live leases of the queues.
func CountLeases(ctx context.Context, db *pg.DB, queues []int64) (c LeaseCounts, err error) {
	var byMessage []int64
	err = db.General().QueryRow(ctx, sql("count_leases"), queues).Scan(&c.Active, &c.Partitions, &c.Batch, &byMessage)
	if err != nil {
		return c, fmt.Errorf("count leases: %w", err)
	}
	if len(byMessage) == 0 {
		return c, nil
	}

	var leases int64
	if err := db.General().QueryRow(ctx, sql("count_open_leases"), byMessage).Scan(&leases); err != nil {
		return c, fmt.Errorf("count message leases: %w", err)
	}
	c.Active += leases
	return c, nil
}

// DeadLetterSums sum the dead letters of queues up. Errors include the most frequent reasons, in no order.
type DeadLetterSums struct {
	Rows       int64
	Partitions int64
	Errors     []ErrorCount
}

// ErrorCount is how often a reason was given.
type ErrorCount struct {
	// Queue is set for an encrypted Text, which counts once.
	Queue int64
	Text  []byte
	Count int64
}

// errorSample bounds the dead letters whose reasons are compared.
const errorSample = 10_000

// SumDeadLetters sums the dead letters of the queues up.
func SumDeadLetters(ctx context.Context, db *pg.DB, queues []int64) (s DeadLetterSums, err error) {
	var texts [][]byte
	var owners, counts []int64
	row := db.General().QueryRow(ctx, sql("sum_dead_letters"), queues, errorSample)
	err = row.Scan(&s.Rows, &s.Partitions, &owners, &texts, &counts)
	if err != nil {
		return s, fmt.Errorf("sum dead letters: %w", err)
	}
	for i := range texts {
		s.Errors = append(s.Errors, ErrorCount{owners[i], texts[i], counts[i]})
	}
	return s, nil
}

// PostgresStats is what the server says of the database, as a JSON object.
func PostgresStats(ctx context.Context, db *pg.DB) (object []byte, err error) {
	if err := db.General().QueryRow(ctx, sql("postgres_stats")).Scan(&object); err != nil {
		return nil, fmt.Errorf("read server statistics: %w", err)
	}
	return object, nil
}

// CountDeadLetters counts the dead letters of queues, by queue.
func CountDeadLetters(ctx context.Context, db *pg.DB, queues []int64) (map[int64]int64, error) {
	counts := map[int64]int64{}
	var queue, n int64
	err := pg.ForEach(ctx, db.General(), sql("count_dead_letters"), []any{queues}, []any{&queue, &n}, func() error {
		counts[queue] = n
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("count dead letters: %w", err)
	}
	return counts, nil
}
