package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/pg/schema"
)

// ErrNotFinalized means that a feature needs a migration that only finalize applies.
var ErrNotFinalized = errors.New("the database upgrade is not finalized: run `waggle migrate finalize`")

const (
	metadataFormat = 3
	binaryRecords  = 4
)

// formatStep returns the schema version whose builds all read a record format of 3 or more.
func formatStep(format int16) int {
	if format >= binaryRecords {
		return migration.OpenMessages
	}
	return migration.Isolation
}

// SchemaVersion returns the last applied migration.
func (d *DB) SchemaVersion(ctx context.Context) (int, error) {
	history := d.History()
	version, err := schema.Current(ctx, d.pool)
	if err == nil {
		d.noteVersion(history, version)
	}
	return version, err
}

// LacksMetadata reports whether the last heartbeat or SchemaVersion found a schema that cannot hold message metadata.
func (d *DB) LacksMetadata() bool { return d.LacksFormat(metadataFormat) }

// LacksFormat reports whether the last heartbeat or SchemaVersion found a schema that EnableFormat would refuse.
func (d *DB) LacksFormat(format int16) bool {
	version := int(d.version.Load())
	return format >= metadataFormat && version != 0 && version < formatStep(format)
}

// EnableMetadata moves a queue to the record format with metadata and merges a JSON object into its options. It leaves a queue alone
// while that is being downgraded. It returns ErrNotFinalized while builds that cannot read the format are admitted.
func (d *DB) EnableMetadata(ctx context.Context, queue int64, options []byte) error {
	return d.EnableFormat(ctx, queue, metadataFormat, options)
}

// EnableFormat is EnableMetadata for any record format of 3 or more.
func (d *DB) EnableFormat(ctx context.Context, queue int64, format int16, options []byte) error {
	_, err := d.PrepareQueue(ctx, queue, format, options)
	return err
}

// PrepareQueue is EnableFormat that also returns the queue's row, or nil if it is gone. It takes one round trip.
func (d *DB) PrepareQueue(ctx context.Context, queue int64, format int16, options []byte) (*Queue, error) {
	var isFinalized bool
	var rows []Queue
	err := d.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		change := batch.Queue(statement("metadata_queue"), queue, format, options, formatStep(format))
		change.QueryRow(func(row pgx.Row) error { return row.Scan(&isFinalized) })
		batch.Queue(statement("queues_by_id"), []int64{queue}).Query(collectInto(&rows, scanQueue))
	})

	switch {
	case err != nil:
		return nil, err
	case !isFinalized:
		return nil, ErrNotFinalized
	case len(rows) == 0:
		return nil, nil
	}
	return &rows[0], nil
}

// MarkQueue merges a JSON object into a queue's options. For a format of 3 or more, it is EnableFormat.
func (d *DB) MarkQueue(ctx context.Context, queue int64, format int16, options []byte) error {
	if format >= metadataFormat {
		return d.EnableFormat(ctx, queue, format, options)
	}
	return d.exec(ctx, "mark_queue", queue, options)
}

// ConfigureTx is the transaction of ConfigureWith.
type ConfigureTx struct {
	tx        pgx.Tx
	queue     int64
	holdsGate bool
}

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
