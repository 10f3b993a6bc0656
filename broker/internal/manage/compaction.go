package manage

import (
	"context"
	"errors"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/tail"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// CompactionStep is the migration that compaction needs.
	CompactionStep = migration.Compaction
	// CompactedCacheAge is how long a broker serves a segment of a compacted queue from its cache.
	CompactedCacheAge = tail.CompactedAge
)

// admitCompaction refuses to enable compaction before its migration. The other two options do nothing alone.
func (svc *Service) admitCompaction(ctx context.Context, sent map[string]any) error {
	if sent["compaction"] != true {
		return nil
	}

	err := svc.db.RequireStep(ctx, migration.Compaction)
	if errors.Is(err, pg.ErrNotFinalized) {
		return contract.NotFinalizedError("compaction")
	}
	return err
}
