package pg

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// ClaimSQSDigests records the message of each deduplication digest for a number of seconds. It returns the digests that
// an earlier message still holds, with the ID of that message.
func (t *BundleTx) ClaimSQSDigests(queue int64, messages map[uuid.UUID]uuid.UUID, seconds int,
) (map[uuid.UUID]uuid.UUID, error) {
	var digests, ids [][16]byte
	for digest, id := range messages {
		digests = append(digests, digest)
		ids = append(ids, id)
	}

	taken := map[uuid.UUID]uuid.UUID{}
	var digest, holder [16]byte
	columns := []any{&digest, &holder}
	err := forEach(t.ctx, t.conn, "claim_sqs_digests", []any{queue, digests, ids, seconds}, columns, func() error {
		if messages[digest] != holder {
			taken[digest] = holder
		}
		return nil
	})
	return taken, err
}

// ForgetSQSSends ends the deduplication of SQS sends against the messages that were stored before a time, or until now
// if that is nil. It returns the queue's new version, or ErrNoQueue.
func (d *DB) ForgetSQSSends(ctx context.Context, queue int64, before *time.Time) (version int64, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement("forget_sqs_sends"), queue, before).Scan(&version)
	})
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, ErrNoQueue
	}
	return version, err
}
