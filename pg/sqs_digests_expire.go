package pg

import (
	"context"
	"fmt"

	"waggle/internal/storage/sweep"
)

// sqsExpiryBatch is larger than cleanBatch, because a busy queue leaves one small row per message.
const sqsExpiryBatch = 5000

// ExpireSQSDigests deletes one batch of the deduplication IDs of FIFO queues whose window has passed. Sends ignore
// expired rows, so it only frees space.
func (f *Fenced) ExpireSQSDigests(ctx context.Context) (rows int64, more bool, err error) {
	rows, more, err = sweep.Run(ctx, f, statement("sqs_expire_digests"), sqsExpiryBatch)
	if err != nil {
		return 0, false, fmt.Errorf("expire SQS digests: %w", err)
	}
	return rows, more, nil
}
