// Package claimsize estimates, from a group's recent claims, how large its next one should be. A wrong estimate costs
// only another claim. The zero values are ready for use, and none is safe for concurrent use.
package claimsize

import (
	"math"
	"time"

	"waggle/pg"
)

const (
	// maxScanRecords and maxScanBytes bound a claim that is larger than its batch. Other claims share its flush.
	maxScanRecords = 10_000
	maxScanBytes   = 8 << 20
	// scanMargin enlarges such a claim, so that it usually fills the batch.
	scanMargin = 1.25
)

// Stride estimates how many records a group must read for each one that it delivers.
type Stride struct {
	stride float64
}

// Skips reports whether recent claims have included records that were not delivered.
func (s *Stride) Skips() bool { return s.stride > 1 }

// Widen enlarges a claim by the stride.
func (s *Stride) Widen(claim *pg.Claim) {
	if s.stride <= 1 || claim.NewestOnly {
		return
	}

	claim.Batch = int(min(math.Ceil(float64(claim.Batch)*s.stride*scanMargin), maxScanRecords))
	if claim.MaxBytes <= 0 || claim.MaxBytes > maxScanBytes {
		claim.MaxBytes = maxScanBytes
	}
}

// Learn takes the numbers of records that a claim has read and delivered.
func (s *Stride) Learn(scanned, selected int64) {
	switch {
	case selected == 0:
		s.stride = max(s.stride, 4*float64(scanned))
	case scanned == selected && s.stride < 1+scanMargin:
		s.stride = 1
	default:
		s.stride = (max(s.stride, 1) + float64(scanned)/float64(selected)) / 2
	}
	s.stride = min(s.stride, maxScanRecords)
}

const (
	// newestWeight is the share of the newest claim in the moving averages.
	newestWeight = 0.2
	// consumerMemory is how long a consumer still counts after it has left, because it will probably be back.
	consumerMemory = time.Second
	// maxBacklog caps what one partition adds to the average, so that a deep one does not dominate it for long.
	maxBacklog = 400
)

// Pace has the moving averages from which the autopilot divides partitions between consumers.
type Pace struct {
	backlog, width float64
	// busiest is the most consumers at once since the given time, and before that of the previous period.
	busiest, before int
	since           time.Time
}

// Backlog estimates the records that a ready partition has. It is at least 1.
func (p *Pace) Backlog() float64 { return max(p.backlog, 1) }

// Width estimates the partitions that a claim gets. It is at least 1.
func (p *Pace) Width() float64 { return max(p.width, 1) }

// Learn takes the number of partitions that a claim got, and the records that they had together.
func (p *Pace) Learn(backlog int64, partitions int) {
	mix := func(old *float64, now float64) {
		if *old == 0 {
			*old = now
			return
		}
		*old += newestWeight * (now - *old)
	}
	mix(&p.backlog, float64(min(backlog/int64(partitions), maxBacklog)))
	mix(&p.width, float64(partitions))
}

// Peak takes the current number of consumers, and returns the highest recent one.
func (p *Pace) Peak(consumers int, now time.Time) int {
	if now.Sub(p.since) >= consumerMemory {
		p.before, p.busiest, p.since = p.busiest, 0, now
	}
	p.busiest = max(p.busiest, consumers)
	return max(p.busiest, p.before)
}
