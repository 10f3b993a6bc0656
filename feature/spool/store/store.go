// Package store holds the SQL for spools: their checkpoints, and whether a broker without an
// encryption key may spool.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

// keyHolderAge is how long a broker counts after its last heartbeat. It covers a restart after a crash.
const keyHolderAge = 5 * time.Minute

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// AnnounceKey records that a registered broker has an encryption key.
func AnnounceKey(ctx context.Context, db *pg.DB, startID uuid.UUID) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("announce_key"), startID)
		return err
	})
}

// HasKeyHolder reports whether a broker that has called AnnounceKey may be running.
func HasKeyHolder(ctx context.Context, db *pg.DB) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("has_key_holder"), keyHolderAge)
}

// HasEncryptedQueue reports whether any queue of any tenant requires encryption. It may read all queues.
func HasEncryptedQueue(ctx context.Context, db *pg.DB) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("has_encrypted_queue"))
}
