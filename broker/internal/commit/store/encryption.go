package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Origin names a queue that the messages of another one may have been meant for, or may come from.
type Origin struct {
	pg.QueueName
	// Heir is the ID of the queue that receives the messages.
	Heir int64
}

// InheritEncryption returns the heirs that have an encrypted origin: a queue that was deleted after it had been
// encrypted, or an existing one, other than the heir, that has ever been encrypted.
func InheritEncryption(ctx context.Context, db *pg.DB, origins []Origin) ([]int64, error) {
	heirs := make([]int64, len(origins))
	tenants := make([][16]byte, len(origins))
	names := make([]string, len(origins))
	for i, o := range origins {
		heirs[i], tenants[i], names[i] = o.Heir, o.Tenant, o.Name
	}
	return pg.Read(ctx, db, pgx.RowTo[int64], sql("inherits_encryption"), heirs, tenants, names)
}

// MarkEncrypted records that a queue may hold encrypted segments, whatever its options are.
func MarkEncrypted(ctx context.Context, db *pg.DB, queue int64) error {
	return pg.Exec(ctx, db, sql("mark_encrypted"), queue)
}
