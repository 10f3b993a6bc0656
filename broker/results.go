package broker

import (
	"context"

	"waggle/internal/storage/migration"
)

// AdmitLargeResults returns pg.ErrNotFinalized while the cluster may have a broker that cannot handle results over
// jobinfo.LargeValueBytes. A front end calls it before it passes on an ack with such a result.
func (b *Broker) AdmitLargeResults(ctx context.Context) error {
	return b.db.RequireStep(ctx, migration.Workflows)
}
