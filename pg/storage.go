package pg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/objectref"
	"waggle/pg/schema"
)

// errGateFirst restarts ConfigureWith, because the gate's row must be locked before the queue's.
var errGateFirst = errors.New("the gate must be locked first")

// EnableReferences moves the queue to the record format with references, and raises the record floor. That cancels a
// downgrade of the queue. It changes nothing if it returns ErrNotFinalized, or the live brokers that could not read a
// reference: all of them if their stores differ. The merge function must return any other error, and may then be
// called again.
func (c ConfigureTx) EnableReferences(ctx context.Context) (unfit []Broker, err error) {
	version, err := schema.Current(ctx, c.tx)
	if err != nil {
		return nil, err
	}
	if version < migration.Objects {
		return nil, ErrNotFinalized
	}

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
	raised, err := c.tx.Exec(ctx, statement("metadata_gate"), migration.Objects, objectref.Format)
	if err != nil {
		return nil, err
	}
	if raised.RowsAffected() == 0 {
		return nil, ErrNotFinalized
	}
	_, err = c.tx.Exec(ctx, statement("references_queue"), c.queue, objectref.Format)
	return nil, err
}

// EnableDirectWrites is EnableReferences, and also raises the system floor, because an earlier build would bring the
// bodies of a direct queue back. Live brokers of such builds are unfit. One that registers at this moment is fenced at
// its next write.
func (c ConfigureTx) EnableDirectWrites(ctx context.Context) (unfit []Broker, err error) {
	version, err := schema.Current(ctx, c.tx) // `migrate down` changes it under the gate's exclusive lock
	if err != nil {
		return nil, err
	}
	if version < migration.DirectWrites {
		return nil, ErrNotFinalized
	}

	live, err := liveBrokers(ctx, c.tx)
	if err != nil {
		return nil, err
	}
	outdated := slices.DeleteFunc(live, func(b Broker) bool { return b.Build.Knows >= migration.DirectWrites })
	if len(outdated) > 0 {
		return outdated, nil
	}

	unfit, err = c.EnableReferences(ctx)
	if err != nil || len(unfit) > 0 {
		return unfit, err
	}
	_, err = c.tx.Exec(ctx, statement("direct_gate"), migration.DirectWrites)
	return nil, err
}

// HoldsReferences reports whether any body of the queue is in the object store, or an upload may still put one there.
func (c ConfigureTx) HoldsReferences(ctx context.Context) (bool, error) {
	return holdsReferences(ctx, c.tx, c.queue)
}

func holdsReferences(ctx context.Context, tx pgx.Tx, queue int64) (holds bool, err error) {
	version, err := schema.Current(ctx, tx)
	if err != nil || version < migration.Objects {
		return false, err
	}

	err = tx.QueryRow(ctx, statement("references_held"), queue).Scan(&holds)
	return holds, err
}

// PublishObjectStore records the object store of a broker that registered before the registry could hold it.
func (d *DB) PublishObjectStore(ctx context.Context, startID uuid.UUID, location string) error {
	if location == "" || !d.HasStep(migration.Objects) {
		return nil
	}
	if _, err := d.pool.Exec(ctx, statement("registry_object_store"), startID, location); err != nil {
		return fmt.Errorf("publish object store: %w", err)
	}
	return nil
}

// ObjectStoresPending reports whether a live broker may still have to call PublishObjectStore, because the upgrade has
// only just been finalized.
func (d *DB) ObjectStoresPending(ctx context.Context) (pending bool, err error) {
	err = d.pool.QueryRow(ctx, statement("registry_stores_pending"), migration.Objects, LiveWithin).Scan(&pending)
	return pending, err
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

	version, err := d.SchemaVersion(ctx) // the marker outlasts `migrate down`
	if err != nil || version < migration.Objects {
		return sizes, err
	}
	var queue, size int64
	err = forEach(ctx, d.pool, "object_bytes", []any{tiered}, []any{&queue, &size}, func() error {
		sizes[queue] = size
		return nil
	})
	return sizes, err
}
