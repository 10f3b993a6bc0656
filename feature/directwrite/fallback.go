package directwrite

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"waggle/feature/tiering"
	"waggle/pg"
)

// maxPauses is how often in a row the database may fail an upload before that is reported as a fallback.
const maxPauses = 10

// Ready implements objectref.Uploader.
func (u *Uploader) Ready() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.period.Err() == nil && !time.Now().Before(u.pausedUntil)
}

// Fallback returns the failure that makes the broker write to PostgreSQL, or nil. u may be nil.
func (u *Uploader) Fallback() error {
	if u == nil {
		return nil
	}
	return context.Cause(u.currentPeriod())
}

func (u *Uploader) currentPeriod() context.Context {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.period
}

func (u *Uploader) succeed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.pauses = 0
}

// fail begins the fallback if the store is at fault. Any other failure only pauses uploads, unless it lasts.
func (u *Uploader) fail(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if !blamesStore(err) && u.pauses < maxPauses {
		if !time.Now().Before(u.pausedUntil) {
			u.pauses++
			u.pausedUntil = time.Now().Add(u.timing.firstProbe)
		}
		return
	}
	if u.period.Err() != nil {
		return
	}

	// A store that passes probes but fails real uploads keeps its longer delay.
	if time.Since(u.probeAt) > u.timing.lastProbe {
		u.probeDelay = 0
	}
	u.delayProbe()
	u.endPeriod(err)
	u.fallbacks.Inc()
	u.fallingBack.Set(1)
	u.logger.Warn("direct writes fall back to the database", zap.String("code", "WG0978"), zap.Error(err))
}

func blamesStore(err error) bool {
	return errors.As(err, new(storeError)) ||
		errors.Is(err, tiering.ErrWrongStore) || errors.Is(err, tiering.ErrOtherLocation)
}

// delayProbe is called with mu held.
func (u *Uploader) delayProbe() {
	u.probeDelay = min(max(2*u.probeDelay, u.timing.firstProbe), u.timing.lastProbe)
	u.probeAt = time.Now().Add(u.probeDelay)
}

func (u *Uploader) isProbeDue() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.period.Err() != nil && time.Now().After(u.probeAt)
}

// probe ends the fallback if the store is the database's and accepts an upload.
func (u *Uploader) probe(ctx context.Context) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(pg.FailFast(ctx)), u.timing.upload)
	defer cancel()
	destination, err := u.confirmed(ctx, true)
	if err == nil {
		err = destination.Probe(ctx)
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	if err != nil {
		u.delayProbe()
		return
	}
	u.period, u.endPeriod = context.WithCancelCause(context.Background())
	u.fallingBack.Set(0)
	u.logger.Info("direct writes use the object store again")
}
