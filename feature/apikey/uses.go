package apikey

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/feature/apikey/store"
	"waggle/internal/lib/chans"
)

const (
	recordEvery = 15 * time.Second
	// lastRecordTimeout bounds the delay of a stop during an outage.
	lastRecordTimeout = time.Second
)

// RecordUses stores when keys were last used, in one statement every 15 s, and once more when the context ends.
func (s *Service) RecordUses(ctx context.Context) error {
	pending := map[uuid.UUID]time.Time{}
	for range chans.Ticks(ctx.Done(), recordEvery) {
		s.record(ctx, pending, recordEvery)
	}

	s.record(context.WithoutCancel(ctx), pending, lastRecordTimeout)
	return nil
}

// record leaves the uses in pending if it fails.
func (s *Service) record(ctx context.Context, pending map[uuid.UUID]time.Time, timeout time.Duration) {
	s.keys.TakeUses(pending)
	if len(pending) == 0 || s.loaded.Load() == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := store.RecordUses(ctx, s.db, pending); err != nil {
		s.logger.Debug("last use of API keys not stored", zap.Error(err))
		return
	}
	clear(pending)
}
