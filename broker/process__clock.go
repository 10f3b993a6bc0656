package broker

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/dedup"
	"waggle/broker/internal/holdback"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// clock is the server's, as well as we know it: ours may be wrong by hours, stand still while the machine sleeps, or be set.
// So may the server's: what its newest transaction showed counts.
type clock struct {
	db     *pg.DB
	crew   *crew
	log    *zap.Logger
	timing *processTiming

	// setBacks counts how often the clock has been set back.
	setBacks atomic.Int64
	reading  atomic.Pointer[pg.Reading]
	// holdback times the delays of queues, and originals their deduplication windows.
	holdback, originals holdback.Notes
	// noting is set while a step forward is being stored.
	noting atomic.Bool
}

// setForward is by how much a reading must lie ahead of what was expected before it is stored for the leader.
const setForward = 2 * time.Second

// setBack is by how much a reading must lie behind what the last one projects before the clock counts as set back: none is late by more,
// however slow the database is.
const setBack = time.Minute

// newClock returns a clock that shows the local time until its first reading.
func newClock(db *pg.DB, tasks *crew, log *zap.Logger, timing *processTiming) *clock {
	return &clock{db: db, crew: tasks, log: log, timing: timing}
}

// tick notes what the server's clock showed. While that ran ahead, windows lost ids that are not as old as they seemed: they are read again.
func (c *clock) tick(r pg.Reading) {
	if r.Server.Sub(time.UnixMicro(c.micros())) > setForward {
		c.noteClock(r.Server)
	}
	if r.Server.IsZero() {
		return
	}

	before := c.reading.Swap(&r)
	if before != nil && before.Now().Sub(r.Now()) > setBack {
		c.log.Info("clock of the database was set back, transaction ids are read again")
		c.setBacks.Add(1)
	}
}

// SetBacks counts how often the clock has been set back. A cache that expires entries by this clock has dropped some too early if the count has changed.
func (c *clock) SetBacks() int64 { return c.setBacks.Load() }

// HasReading reports whether the database's clock has been read.
func (c *clock) HasReading() bool { return c.reading.Load() != nil }

// Holdback returns the notes that time the delays of queues, which all delivery modes share.
func (c *clock) Holdback() *holdback.Notes { return &c.holdback }

// noteClock stores a time that seems to be ahead, because the clock may be corrected before the leader has read it. A
// false alarm, as after a slow response, has no effect: only a stored time that lies in the future counts.
func (c *clock) noteClock(shown time.Time) {
	if c.noting.Swap(true) {
		return
	}
	c.crew.spawn(func() {
		defer c.noting.Store(false)
		ctx, cancel := context.WithTimeout(c.crew.context(), c.timing.NoteClock)
		defer cancel()
		if err := c.db.NoteClock(ctx, shown); err != nil {
			c.log.Debug("could not store the time of the database", zap.Error(err))
		}
	})
}

// untilVisible returns when to claim again from a partition whose messages are not visible yet.
func (c *clock) untilVisible(partition int64, options *options.Options, a *pg.Claiming) time.Duration {
	delay := time.Duration(options.DelayedProcessing) * time.Second
	quiet := time.Duration(options.WindowBuffer) * time.Second
	longest := max(delay, quiet)
	if longest <= 0 || a.Remaining <= longest+holdback.Slack {
		return a.Remaining
	}
	return c.holdback.Retry(partition, a.Newest+1, delay, quiet)
}

// release tells a claim which messages have waited long enough although their append times lie in the future.
func (c *clock) release(claim *pg.Claim) {
	if claim.Delay > 0 || claim.Quiet > 0 {
		delay, quiet := time.Duration(claim.Delay)*time.Second, time.Duration(claim.Quiet)*time.Second
		claim.DelayedEnd, claim.QuietEnd = c.holdback.Released(claim.Partition, delay, quiet)
	}
}

// outlived reports whether a record whose append time lies in the future has been stored for the deduplication window
// all the same. It notes that the log ends before end.
func (c *clock) outlived(partition int64, window time.Duration, at dedup.Place, end int64) bool {
	if at.Micros <= c.micros()+holdback.Slack.Microseconds() {
		return false
	}
	return c.originals.Delay(partition, at.Offset, end, window) == 0
}

// forget drops what was noted about offsets.
func (c *clock) forget() {
	c.holdback.Clear()
	c.originals.Clear()
}

// micros is the server's time in microseconds, and ours before anything was read.
func (c *clock) micros() int64 {
	if r := c.reading.Load(); r != nil {
		return r.Now().UnixMicro()
	}
	return time.Now().UnixMicro()
}
