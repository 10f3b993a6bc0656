// Package store reads the sizes of partitions from the counters of the leader's statistics job.
package store

import (
	"context"
	"embed"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Sizes returns the retained bytes of some partitions, each given by a topic and the number at its index. They include
// the records in an object store.
func Sizes(ctx context.Context, db *pg.DB, tenant uuid.UUID, topics []string, numbers []int32) ([]int64, error) {
	return pg.Read(ctx, db, pgx.RowTo[int64], sql("partition_sizes"), tenant, topics, numbers)
}
