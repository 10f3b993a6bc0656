package pg

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
)

// emptySegments limits the segments of one partition that a transaction of EmptyQueue removes.
const emptySegments = 256

// anyAge is an age in seconds that even a message from the future has reached.
const anyAge = -1e11

// EmptyQueue removes every message stored before the call, in short transactions and as retention would. Transaction IDs younger than
// keepIDs stay for deduplication. It returns the number of messages removed, also with an error.
//
// Append times in the future do not tell what was stored before the call, so such a partition is emptied once.
func (d *DB) EmptyQueue(ctx context.Context, queue int64, keepIDs time.Duration) (removed int64, err error) {
	type partition struct {
		ID      int64
		Name    string
		Version int64
		Future  bool
	}
	var emptied []int64
	for began, from := time.Now(), ""; ; {
		page, err := collect(ctx, d.pool, "empty_queue_page", pgx.RowToStructByPos[partition],
			queue, from, retentionTogether, time.Since(began).Seconds(), emptied)
		if err != nil || len(page) == 0 {
			return removed, err
		}
		from = page[0].Name // partitions stay on the page until they are empty
		age := time.Since(began).Seconds()
		var future []int64
		due := make([]overdue, len(page))
		for i, p := range page {
			due[i] = overdue{partition: p.ID, queue: queue, rules: retentionRules{retention: &age, ids: keepIDs.Seconds(), version: p.Version}}
			if p.Future {
				due[i].rules.retention = new(anyAge)
				future = append(future, p.ID)
			}
		}
		var takings []taking
		err = d.write(ctx, func(tx pgx.Tx) (err error) {
			if err := evictKafkaConsumers(ctx, tx, queue); err != nil {
				return err
			}
			takings, err = removeSegments(ctx, tx, "flush_lock_wait", due, emptySegments, jobinfo.ReasonPurged)
			for _, t := range takings {
				audit.Count(tx, "messages", t.Expired)
			}
			return err
		})
		if err != nil {
			return removed, fmt.Errorf("remove messages: %w", err)
		}
		for _, t := range takings {
			removed += t.Expired
			if t.Expired > 0 && !t.More && slices.Contains(future, t.Partition) {
				emptied = append(emptied, t.Partition)
			}
		}
	}
}
