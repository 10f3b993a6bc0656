package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ForgetSQSSends ends the deduplication of SQS sends against the messages that were stored before a time, or until now
// if that is nil. It returns the queue's new version, or ErrNoQueue.
func ForgetSQSSends(ctx context.Context, db *pg.DB, queue int64, before *time.Time) (version int64, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		return tx.QueryRow(ctx, sql("forget_sqs_sends"), queue, before).Scan(&version)
	})
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, pg.ErrNoQueue
	}
	return version, err
}
