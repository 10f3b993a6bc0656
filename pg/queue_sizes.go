package pg

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/queuesize"
)

// SizeQuery selects the queues of QueueSizes.
type SizeQuery struct {
	// Only, if set, is the one queue to read.
	Only *QueueName
	// Among, if not nil, has the IDs of the queues to choose from.
	Among []int64
	// Limit bounds the queues. Those near their maxBytes come first, and then the largest.
	Limit int
	// Growth and Holders, if set, select the queues that get those figures, which cost more.
	Growth, Holders func(*queuesize.Report) bool
}

// QueueSizes returns the sizes of queues as they were last counted.
func (d *DB) QueueSizes(ctx context.Context, query SizeQuery) ([]*queuesize.Report, error) {
	return queueSizes(ctx, d.pool, query)
}

// QueueSizes is DB.QueueSizes.
func (e *Examination) QueueSizes(ctx context.Context, query SizeQuery) ([]*queuesize.Report, error) {
	return queueSizes(ctx, e.conn, query)
}

func queueSizes(ctx context.Context, db Querier, query SizeQuery) ([]*queuesize.Report, error) {
	type row struct {
		ID               int64
		Tenant, Name     string
		Options          []byte
		Stored, Messages int64
		Suspended        int64
	}
	var tenant *uuid.UUID
	var name *string
	if query.Only != nil {
		tenant, name = &query.Only.Tenant, &query.Only.Name
	}
	rows, err := collect(ctx, db, "size_list", pgx.RowToStructByPos[row],
		queuesize.Weights(tenant, name, queuesize.NearlyFullShare, query.Limit, query.Among)...)
	if err != nil {
		return nil, err
	}

	reports := make([]*queuesize.Report, len(rows))
	growing, held := map[int64]*queuesize.Report{}, map[int64]*queuesize.Report{}
	for i, q := range rows {
		r := &queuesize.Report{Tenant: q.Tenant, Queue: q.Name, StoredBytes: q.Stored, Messages: q.Messages}
		r.SuspendedBytes = q.Suspended
		r.Policy = queuesize.PolicyOf(q.Options)
		r.Full = r.Policy.Full()
		r.Holders = []queuesize.Holder{}
		reports[i] = r

		if query.Growth != nil && query.Growth(r) {
			growing[q.ID] = r
		}
		if query.Holders != nil && r.Policy.WaitsForGroups() && query.Holders(r) {
			held[q.ID] = r
		}
	}

	if err := readGrowth(ctx, db, growing); err != nil {
		return nil, err
	}
	return reports, readHolders(ctx, db, held)
}

func readGrowth(ctx context.Context, db Querier, reports map[int64]*queuesize.Report) error {
	if len(reports) == 0 {
		return nil
	}

	type row struct {
		Queue, Pushed, Evicted int64
		AgeSeconds             float64
	}
	rows, err := collect(ctx, db, "size_growth", pgx.RowToStructByPos[row], slices.Collect(maps.Keys(reports)))
	for _, q := range rows {
		reports[q.Queue].EvictedLastDay = q.Evicted
		reports[q.Queue].EstimateGrowth(q.Pushed, q.AgeSeconds)
	}
	return err
}

func readHolders(ctx context.Context, db Querier, reports map[int64]*queuesize.Report) error {
	if len(reports) == 0 {
		return nil
	}

	type row struct {
		Queue int64
		queuesize.Holder
	}
	rows, err := collect(ctx, db, "size_holders", pgx.RowToStructByPos[row], slices.Collect(maps.Keys(reports)))
	if err != nil {
		return err
	}

	groups := map[int64][]queuesize.Holder{}
	for _, g := range rows {
		groups[g.Queue] = append(groups[g.Queue], g.Holder)
	}
	for id, report := range reports {
		report.FindHolders(groups[id])
	}
	return nil
}

// Count brings the counters of the partitions up to date. more says that some have further segments to count.
func (s *Statistics) Count(ctx context.Context, partitions []int64) (more bool, err error) {
	var report StatisticsReport
	if err := s.count(ctx, partitions, false, &report); err != nil {
		return false, err
	}
	return report.More, s.failures.end()
}

// LogPrefix is the segments of a partition that end below an offset.
type LogPrefix struct{ Partition, Below int64 }

// DropPrefixes removes a bounded part of the prefixes in one transaction, as retention would, unless the queue has
// another version by now. It returns those of which something is left. Evicted counts the unconsumed messages.
func (f *Fenced) DropPrefixes(ctx context.Context, q Queue, prefixes []LogPrefix) (Removal, []LogPrefix, error) {
	var options map[string]json.RawMessage
	if err := json.Unmarshal(q.Options, &options); err != nil {
		return Removal{}, nil, fmt.Errorf("read options: %w", err)
	}
	rules, problem := readRetention(options)
	if problem != "" {
		return Removal{}, nil, fmt.Errorf("the queue keeps everything: %s", problem)
	}

	due := make([]overdue, len(prefixes))
	for i, p := range prefixes {
		due[i] = overdue{p.Partition, q.ID, retentionRules{below: p.Below, ids: rules.ids, version: q.Version}}
	}
	var takings []taking
	err := f.Do(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
		limit := retentionSegments / len(due)
		takings, err = removeSegments(ctx, tx, "flush_lock_wait", due, limit, jobinfo.ReasonSizeLimit)
		return err
	})
	if err != nil {
		return Removal{}, nil, err
	}

	removed := Removal{Steps: 1}
	unfinished := map[int64]bool{}
	for _, t := range takings {
		removed.Completed += t.Evicted - t.Unconsumed
		removed.Evicted += t.Unconsumed
		unfinished[t.Partition] = t.More
	}
	left := slices.DeleteFunc(slices.Clone(prefixes), func(p LogPrefix) bool { return !unfinished[p.Partition] })
	return removed, left, nil
}
