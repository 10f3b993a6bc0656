package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// LogName names a partition, which need not exist.
type LogName struct {
	Tenant    uuid.UUID
	Queue     string
	Partition string
}

// LogState is what a LogName stood for in one snapshot.
type LogState struct {
	// Queue and Partition are row IDs, or 0 where there is no row.
	Queue, Partition int64
	// Start is the lowest retained offset, and High the offset of the next record.
	Start, High int64
}

// LogEnds returns the state of each log, at the same index.
func (d *DB) LogEnds(ctx context.Context, names []LogName) ([]LogState, error) {
	tenants := make([][16]byte, len(names))
	queues := make([]string, len(names))
	partitions := make([]string, len(names))
	for i, name := range names {
		tenants[i], queues[i], partitions[i] = name.Tenant, name.Queue, name.Partition
	}

	type found struct {
		index int
		LogState
	}
	scan := func(row pgx.CollectableRow) (f found, err error) {
		err = row.Scan(&f.index, &f.Queue, &f.Partition, &f.Start, &f.High)
		return f, err
	}
	rows, err := collect(ctx, patient{d, d.probes}, "log_ends", scan, tenants, queues, partitions)
	if err != nil {
		return nil, err
	}

	states := make([]LogState, len(names))
	for _, row := range rows {
		states[row.index] = row.LogState
	}
	return states, nil
}
