package pg

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/objectref"
)

// errGateFirst restarts ConfigureWith, because the gate's row must be locked before the queue's.
var errGateFirst = errors.New("the gate must be locked first")

// EnableReferences moves the queue to the record format with references, and raises the record floor. That cancels a
// downgrade of the queue. It changes nothing if it returns the live brokers that could not read a
// reference: all of them if their stores differ. The merge function must return any other error, and may then be
// called again.
func (c ConfigureTx) EnableReferences(ctx context.Context) (unfit []Broker, err error) {
	live, err := liveBrokers(ctx, c.tx)
	if err != nil {
		return nil, err
	}
	for _, broker := range live {
		if broker.ObjectStore == "" || broker.Build.RecordKnows < int(objectref.Format) {
			unfit = append(unfit, broker)
		}
	}
	if len(unfit) > 0 {
		return unfit, nil
	}
	if slices.ContainsFunc(live, func(b Broker) bool { return b.ObjectStore != live[0].ObjectStore }) {
		return live, nil
	}

	if !c.holdsGate {
		return nil, errGateFirst
	}
	if _, err := c.tx.Exec(ctx, statement("metadata_gate"), objectref.Format); err != nil {
		return nil, err
	}
	_, err = c.tx.Exec(ctx, statement("references_queue"), c.queue, objectref.Format)
	return nil, err
}

// HoldsReferences reports whether any body of the queue is in the object store, or an upload may still put one there.
func (c ConfigureTx) HoldsReferences(ctx context.Context) (bool, error) {
	return holdsReferences(ctx, c.tx, c.queue)
}

func holdsReferences(ctx context.Context, tx pgx.Tx, queue int64) (holds bool, err error) {
	err = tx.QueryRow(ctx, statement("references_held"), queue).Scan(&holds)
	return holds, err
}

// ObjectBytes returns, by queue ID, the size of the objects in use. It sends no statement unless one of the queues has
// been tiered.
func (d *DB) ObjectBytes(ctx context.Context, queues []ListedQueue) (map[int64]int64, error) {
	var tiered []int64
	for i := range queues {
		if bytes.Contains(queues[i].Options, []byte(objectref.TieredMarker)) {
			tiered = append(tiered, queues[i].ID)
		}
	}
	sizes := map[int64]int64{}
	if len(tiered) == 0 {
		return sizes, nil
	}

	var queue, size int64
	err := forEach(ctx, d.pool, "object_bytes", []any{tiered}, []any{&queue, &size}, func() error {
		sizes[queue] = size
		return nil
	})
	return sizes, err
}
