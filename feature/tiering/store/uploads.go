package store

import (
	"context"

	"waggle/pg"
)

// FinishedUpload is an object that its broker will write no further reference to.
type FinishedUpload struct {
	Object
	// IsStored says that the store has confirmed it. Otherwise it may still arrive there.
	IsStored bool
}

// FinishUploads lets objects at a location be deleted as soon as they are unused.
func FinishUploads(ctx context.Context, db *pg.DB, location string, uploads []FinishedUpload) error {
	var names []string
	var queues, sizes []int64
	var stored []bool
	for _, u := range uploads {
		names = append(names, u.Name)
		queues = append(queues, u.Queue)
		sizes = append(sizes, u.Size)
		stored = append(stored, u.IsStored)
	}
	return exec(ctx, db, sql("finish_uploads"), names, queues, sizes, stored, location)
}
