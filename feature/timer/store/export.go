package store

import (
	"context"

	"waggle/pg"
)

// Export returns up to limit timers of a queue that follow the given one. The last may exceed maxBytes of content.
func Export(ctx context.Context, db *pg.DB, after ID, limit, maxBytes int) ([]*Timer, error) {
	return pg.Read(ctx, db, scanTimer, sql("export"), after.Tenant, after.Queue, after.Key, limit, maxBytes)
}
