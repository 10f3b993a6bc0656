package broker

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/dedup"
	"waggle/broker/internal/holdback"
	"waggle/pg"
)

// clock is the server's, as well as we know it: ours may be wrong by hours, stand still while the machine sleeps, or be set.
// So may the server's: what its newest transaction showed counts.
type clock struct {
	reading atomic.Pointer[pg.Reading]
	// holdback times the delays of queues, and originals their deduplication windows.
	holdback, originals holdback.Notes
	// noting is set while a step forward is being stored.
	noting atomic.Bool
}

// setForward is by how much a reading must lie ahead of what was expected before it is stored for the leader.
const setForward = 2 * time.Second

// setBack is by how much a reading must lie behind what the last one projects before the clock counts as set back: none is late by more,
// however slow the database is.
const setBack = hydrateTimeout

// tick notes a reading, and tells whether the clock was set back.
func (c *clock) tick(r pg.Reading) (back bool) {
	if r.Server.IsZero() {
		return false
	}
	before := c.reading.Swap(&r)
	return before != nil && before.Now().Sub(r.Now()) > setBack
}

// tick notes what the server's clock showed. While that ran ahead, windows lost ids that are not as old as they seemed: they are read again.
func (b *Broker) tick(r pg.Reading) {
	if r.Server.Sub(time.UnixMicro(b.clock.micros())) > setForward {
		b.noteClock(r.Server)
	}
	if !b.clock.tick(r) {
		return
	}
	b.log.Info("clock of the database was set back, transaction ids are read again")
	for _, l := range b.lanes {
		l.forget()
	}
}

// noteClock stores a time that seems to be ahead, because the clock may be corrected before the leader has read it. A
// false alarm, as after a slow response, has no effect: only a stored time that lies in the future counts.
func (b *Broker) noteClock(shown time.Time) {
	if b.clock.noting.Swap(true) {
		return
	}
	b.spawn(func() {
		defer b.clock.noting.Store(false)
		ctx, cancel := context.WithTimeout(b.ctx, lookTimeout)
		defer cancel()
		if err := b.db.NoteClock(ctx, shown); err != nil {
			b.log.Debug("could not store the time of the database", zap.Error(err))
		}
	})
}

// untilVisible returns when to claim again from a partition whose messages are not visible yet.
func (c *clock) untilVisible(e *readyEntry, a *pg.Claiming) time.Duration {
	options := &e.set.queue.options
	delay := time.Duration(options.DelayedProcessing) * time.Second
	quiet := time.Duration(options.WindowBuffer) * time.Second
	longest := max(delay, quiet)
	if longest <= 0 || a.Remaining <= longest+holdback.Slack {
		return a.Remaining
	}
	return c.holdback.Retry(e.partition.id, a.Newest+1, delay, quiet)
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
func (c *clock) outlived(p *part, at dedup.Place, end int64) bool {
	if at.Micros <= c.micros()+holdback.Slack.Microseconds() {
		return false
	}
	return c.originals.Delay(p.partition.id, at.Offset, end, p.queue.options.DedupWindow()) == 0
}

// appended starts the deduplication window of records that have inherited an append time in the future.
func (c *clock) appended(p *part, createdAt time.Time, end int64) {
	if p.dedups() {
		c.outlived(p, dedup.Place{Offset: end - 1, Micros: createdAt.UnixMicro()}, end)
	}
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
