// Package store holds the idempotency keys that sources have seen, and reads the filters of destinations.
package store

import (
	"context"
	"crypto/sha256"
	"embed"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Digest stands for an idempotency key of one source.
type Digest = [16]byte

// DigestOf is part of the stored format: changing it would forget all keys.
func DigestOf(tenant uuid.UUID, source, key string) Digest {
	sum := sha256.Sum256(fmt.Appendf(tenant[:], "%s\x00%s", source, key))
	return Digest(sum[:16])
}

// Record stores distinct digests for the window, and returns those that were not stored already.
func Record(ctx context.Context, tx pg.Tx, digests []Digest, window time.Duration) ([]Digest, error) {
	return pg.Collect(ctx, tx, pgx.RowTo[Digest], sql("record"), digests, window.Seconds())
}

// Expire removes a batch of expired keys.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 5000
	return sweep.Run(ctx, fenced, sql("expire"), batch)
}
