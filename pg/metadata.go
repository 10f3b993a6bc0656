package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/pg/schema"
)

// ErrNotFinalized means that a feature needs a migration that only finalize applies.
var ErrNotFinalized = errors.New("the database upgrade is not finalized: run `waggle migrate finalize`")

const (
	metadataFormat = 3
	binaryRecords  = 4
)

// SchemaVersion returns the last applied migration.
func (d *DB) SchemaVersion(ctx context.Context) (int, error) {
	history := d.History()
	version, err := schema.Current(ctx, d.pool)
	if err == nil {
		d.NoteVersion(history, version)
	}
	return version, err
}

// PrepareQueue moves a queue to a record format of 3 or more, and merges a JSON object into its options. It leaves a
// queue alone while that is being downgraded. It returns the queue's row, or nil if it is gone, in one round trip.
func (d *DB) PrepareQueue(ctx context.Context, queue int64, format int16, options []byte) (*Queue, error) {
	var rows []Queue
	err := d.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		batch.Queue(statement("metadata_queue"), queue, format, options)
		batch.Queue(statement("queues_by_id"), []int64{queue}).Query(collectInto(&rows, scanQueue))
	})

	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return &rows[0], nil
}

// MarkQueue merges a JSON object into a queue's options. For a format of 3 or more, it is PrepareQueue.
func (d *DB) MarkQueue(ctx context.Context, queue int64, format int16, options []byte) error {
	if format >= metadataFormat {
		_, err := d.PrepareQueue(ctx, queue, format, options)
		return err
	}
	return Exec(ctx, d, statement("mark_queue"), queue, options)
}

// ConfigureTx is the transaction of ConfigureWith.
type ConfigureTx struct {
	tx        pgx.Tx
	queue     int64
	holdsGate bool
}

// Tx returns the transaction, for the statements of other packages.
func (c ConfigureTx) Tx() Tx { return c.tx }

// HoldsMessages reports whether any of the named partitions retains a message. It blocks appends to them until the transaction ends.
func (c ConfigureTx) HoldsMessages(ctx context.Context, partitions []string) (holds bool, err error) {
	if _, err := c.tx.Exec(ctx, statement("key_partitions_queue"), c.queue); err != nil {
		return false, err
	}
	ids, err := collect(ctx, c.tx, "key_partitions_lock", pgx.RowTo[int64], c.queue, partitions)
	if err != nil {
		return false, err
	}
	err = c.tx.QueryRow(ctx, statement("key_partitions_used"), ids).Scan(&holds)
	return holds, err
}
