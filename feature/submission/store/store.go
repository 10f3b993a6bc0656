// Package store holds the queries of form submissions.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// tenant keeps the rows out of every user's lists and quota. No request can name their namespace, which has a space.
var tenant = uuid.MustParse("b7a1f0c4-52de-4e69-8c3b-0d9e6a47f215")

// Claim stores the ID unless it exists. Otherwise it returns its outcome, which is empty while there is none.
func Claim(ctx context.Context, db *pg.DB, id string, lifetime time.Duration) (claimed bool, outcome string, _ error) {
	err := db.Write(ctx, func(tx pg.Tx) error {
		inserted, err := tx.Exec(ctx, sql("claim"), tenant, id, lifetime.Seconds())
		if err != nil {
			return err
		}
		claimed = inserted.RowsAffected() == 1

		outcome = ""
		found, err := pg.Collect(ctx, tx, pgx.RowTo[[]byte], sql("outcome"), tenant, id)
		if len(found) > 0 {
			outcome = string(found[0])
		}
		return err
	})
	return claimed, outcome, err
}

// Finish stores the outcome.
func Finish(ctx context.Context, db *pg.DB, id, outcome string) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("finish"), tenant, id, []byte(outcome))
		return err
	})
}

// Release deletes the ID.
func Release(ctx context.Context, db *pg.DB, id string) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("release"), tenant, id)
		return err
	})
}
