package topic

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/topic/store"
	"waggle/pg"
)

// ChangedEntry asks which partitions of a queue were written to at or after Since, by name, after the one named After.
type ChangedEntry struct {
	Queue string
	Since time.Time
	After *string
	Limit int
}

// ChangedAnswer answers the entry at the same index. More says that further partitions follow.
type ChangedAnswer struct {
	Problem    FetchProblem
	Partitions []ChangedPartition
	More       bool
}

// ChangedPartition is a partition that was written to. Last is its newest offset, Start the lowest retained one.
type ChangedPartition struct {
	Name      string
	Last      int64
	Start     int64
	WrittenAt time.Time
}

// Changes is the result of Changed. No write from before Safe can still become visible. Degraded says that a long
// transaction holds Safe back.
type Changes struct {
	Safe     time.Time
	Degraded bool
	Entries  []ChangedAnswer
}

// Changed lists the partitions that were written since a time. Pass the result's Safe as the next Since.
func (svc *Service) Changed(ctx context.Context, tenant uuid.UUID, entries []ChangedEntry) (Changes, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()
	safe, age, err := svc.db.SafePointAge(ctx)
	if err != nil {
		return Changes{}, contract.ReadFailure(err)
	}
	out := Changes{Safe: safe, Degraded: age > svc.safeFloor, Entries: make([]ChangedAnswer, len(entries))}
	if len(entries) == 0 {
		return out, nil
	}
	queues, none := make([]string, len(entries)), make([]string, len(entries))
	for i := range entries {
		queues[i] = contract.CleanText(entries[i].Queue)
	}
	found, err := store.FetchResolve(ctx, svc.db, tenant, queues, none)
	if err != nil {
		return Changes{}, contract.ReadFailure(err)
	}
	for i := range entries {
		if found[i].Queue == 0 {
			out.Entries[i].Problem = UnknownTopic
			continue
		}
		if err := svc.changedIn(ctx, found[i].Queue, &entries[i], &out.Entries[i]); err != nil {
			return Changes{}, contract.ReadFailure(err)
		}
	}
	return out, nil
}

func (svc *Service) changedIn(ctx context.Context, queue int64, entry *ChangedEntry, answer *ChangedAnswer) error {
	after := entry.After
	if after != nil {
		storable := contract.CleanText(*after)
		after = &storable
	}
	rows, err := store.ChangedPartitions(ctx, svc.db, queue, entry.Since, after, entry.Limit+1)
	if err != nil {
		return err
	}
	if len(rows) > entry.Limit {
		answer.More, rows = true, rows[:entry.Limit]
	}
	answer.Partitions = make([]ChangedPartition, len(rows))
	for i, row := range rows {
		answer.Partitions[i] = ChangedPartition{
			Name: row.Name, Last: row.Last, Start: row.Start, WrittenAt: row.WrittenAt,
		}
	}
	return nil
}
