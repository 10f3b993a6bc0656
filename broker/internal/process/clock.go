package process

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

// Clock estimates the database's time from the newest reading. The local clock may be hours off, and either clock may
// be stepped.
type Clock struct {
	db     *pg.DB
	tasks  *Tasks
	log    *zap.Logger
	timing *Timing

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

// setBack is by how much a reading must lie behind what the last one projects before the clock counts as set back: none
// is late by more, because commit's Timing.WindowLoad bounds the slowest read.
const setBack = time.Minute

// NewClock returns a clock that shows the local time until its first reading.
func NewClock(db *pg.DB, tasks *Tasks, log *zap.Logger, timing *Timing) *Clock {
	return &Clock{db: db, tasks: tasks, log: log, timing: timing}
}

// Observe takes a reading from a transaction. It stores a step forward for the leader, and counts a step back in
// SetBacks.
func (c *Clock) Observe(r pg.Reading) {
	if r.Server.Sub(time.UnixMicro(c.Micros())) > setForward {
		c.noteClock(r.Server)
	}
	if r.Server.IsZero() {
		return
	}

	before := c.reading.Swap(&r)
	if before != nil && before.Now().Sub(r.Now()) > setBack {
		c.log.Info("the database's clock was set back; reloading transaction IDs")
		c.setBacks.Add(1)
	}
}

// SetBacks counts how often the clock has been set back. A cache that expires entries by this clock has dropped some
// too early if the count has changed.
func (c *Clock) SetBacks() int64 { return c.setBacks.Load() }

// HasReading reports whether the database's clock has been read.
func (c *Clock) HasReading() bool { return c.reading.Load() != nil }

// Holdback returns the notes that time the delays of queues, which all delivery modes share.
func (c *Clock) Holdback() *holdback.Notes { return &c.holdback }

// noteClock stores a time that seems to be ahead, because the clock may be corrected before the leader has read it. A
// false alarm, as after a slow response, has no effect: only a stored time that lies in the future counts.
func (c *Clock) noteClock(shown time.Time) {
	if c.noting.Swap(true) {
		return
	}
	c.tasks.Go(func() {
		defer c.noting.Store(false)
		ctx, cancel := context.WithTimeout(c.tasks.Context(), c.timing.NoteClock)
		defer cancel()
		if err := c.db.NoteClock(ctx, shown); err != nil {
			c.log.Debug("could not store the time of the database", zap.Error(err))
		}
	})
}

// UntilVisible returns when to claim again from a partition whose messages are not visible yet.
func (c *Clock) UntilVisible(partition int64, options *options.Options, a *pg.Claiming) time.Duration {
	delay := time.Duration(options.DelayedProcessing) * time.Second
	quiet := time.Duration(options.WindowBuffer) * time.Second
	longest := max(delay, quiet)
	if longest <= 0 || a.Remaining <= longest+holdback.Slack {
		return a.Remaining
	}
	return c.holdback.Retry(partition, a.Newest+1, delay, quiet)
}

// ReleaseDelayed tells a claim which messages have waited long enough although their append times lie in the future.
func (c *Clock) ReleaseDelayed(claim *pg.Claim) {
	if claim.Delay > 0 || claim.Quiet > 0 {
		delay, quiet := time.Duration(claim.Delay)*time.Second, time.Duration(claim.Quiet)*time.Second
		claim.DelayedEnd, claim.QuietEnd = c.holdback.Released(claim.Partition, delay, quiet)
	}
}

// Outlived reports whether a record whose append time lies in the future has been stored for the deduplication window
// all the same. It notes that the log ends before end.
func (c *Clock) Outlived(partition int64, window time.Duration, at dedup.Place, end int64) bool {
	if at.Micros <= c.Micros()+holdback.Slack.Microseconds() {
		return false
	}
	return c.originals.Delay(partition, at.Offset, end, window) == 0
}

// Reset drops the notes about offsets, after the database's history has changed.
func (c *Clock) Reset() {
	c.holdback.Clear()
	c.originals.Clear()
}

// Micros returns the database's time in Unix microseconds, or the local time before the first reading.
func (c *Clock) Micros() int64 {
	if r := c.reading.Load(); r != nil {
		return r.Now().UnixMicro()
	}
	return time.Now().UnixMicro()
}
