package traces

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

// NewTrace is what a client says of a message. Data is JSON.
type NewTrace struct {
	ID              uuid.UUID
	Tenant          uuid.UUID
	Partition       int64
	TransactionHash []byte
	TransactionID   string
	Group           string
	EventType       string
	Data            []byte
	// Names differ from each other.
	Names []string
}

// WriteTrace stores a trace; false when the partition is not the tenant's.
func WriteTrace(ctx context.Context, db *pg.DB, t NewTrace) (owned bool, err error) {
	if t.Names == nil {
		t.Names = []string{}
	}
	err = db.Write(ctx, func(tx pg.Tx) error {
		var written int
		var queue string
		err := tx.QueryRow(ctx, sql("write_trace"), [16]byte(t.ID), t.Partition, [16]byte(t.Tenant), t.TransactionHash,
			t.TransactionID, t.Group, t.EventType, t.Data, t.Names).Scan(&written, &queue)
		owned = written > 0
		if err != nil || !owned {
			return err
		}
		return grant.Require(ctx, grant.ToConsume(queue, t.Group))
	})
	if err != nil {
		return false, fmt.Errorf("write trace: %w", err)
	}
	return owned, nil
}

// ListedTrace is a trace with the names of the message's place.
type ListedTrace struct {
	ID            uuid.UUID
	EventType     string
	Data          []byte
	Group         string
	CreatedAt     time.Time
	Names         []string
	TransactionID string
	PartitionID   int64
	Queue         string
	Partition     string
}

func scanTrace(row pgx.CollectableRow) (t ListedTrace, err error) {
	err = row.Scan((*[16]byte)(&t.ID), &t.EventType, &t.Data, &t.Group, &t.CreatedAt, &t.Names, &t.TransactionID,
		&t.PartitionID,
		&t.Queue, &t.Partition)
	return t, err
}

// TracesOfMessage returns the newest traces of a message, oldest first: at most limit, with at most maxBytes of data
// unless a single one has more.
func TracesOfMessage(ctx context.Context, db *pg.DB, tenant uuid.UUID, partition int64, hash []byte,
	transactionID string,
	limit int, maxBytes int64,
) ([]ListedTrace, error) {
	return pg.Collect(ctx, db.General(), scanTrace, sql("traces_of_message"),
		[16]byte(tenant), partition, hash, transactionID, limit, maxBytes)
}

// TracesByName returns a page of the traces under a name, newest first, bounded as TracesOfMessage is.
func TracesByName(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, name string, limit, offset int, maxBytes int64,
) ([]ListedTrace, error) {
	return pg.Collect(ctx, db.General(), scanTrace, sql("traces_by_name"),
		[16]byte(tenant), name, limit, offset, maxBytes)
}

// CountTraces counts all traces under a name.
func CountTraces(ctx context.Context, db *pg.DB, tenant uuid.UUID, name string) (total int64, err error) {
	if err = db.General().QueryRow(ctx, sql("count_traces"), [16]byte(tenant), name).Scan(&total); err != nil {
		return 0, fmt.Errorf("count traces: %w", err)
	}
	return total, nil
}

// TraceName is a name of traces: how many have it, of how many messages, and when the last of them was written.
type TraceName struct {
	Name     string
	Traces   int64
	Messages int64
	LastSeen time.Time
}

// TraceNames returns a page of the tenant's trace names, the one used last first, and how many there are.
func TraceNames(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, limit, offset int,
) (page []TraceName, total int64, err error) {
	var name *string
	var traces, messages *int64
	var seen *time.Time
	columns := []any{&total, &name, &traces, &messages, &seen}
	err = pg.ForEach(ctx, db.General(), sql("trace_names"),
		[]any{[16]byte(tenant), limit, offset}, columns, func() error {
			if name != nil {
				page = append(page, TraceName{Name: *name, Traces: *traces, Messages: *messages, LastSeen: *seen})
			}
			return nil
		})
	if err != nil {
		return nil, 0, fmt.Errorf("list trace names: %w", err)
	}
	return page, total, nil
}
