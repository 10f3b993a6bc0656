package store

import (
	"github.com/google/uuid"

	"waggle/pg"
)

// QueueForgetDeferred deletes the records of message IDs that are stored again. They outlast the deletion of a queue.
func QueueForgetDeferred(tx *pg.BundleTx, tenant uuid.UUID, queue string, ids []uuid.UUID) {
	tx.Queue(sql("forget_deferred"), tenant, queue, ids)
}
