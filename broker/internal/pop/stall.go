package pop

import (
	"context"
	"slices"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/leasecache"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// A partition stalls for a group when its next body cannot be read from the object store, or not soon enough. The claim
// is undone, and this broker's pops leave the partition alone until the download has finished in the background, a
// pause after its failure has passed, or the group seeks. Other brokers are not woken: their polls find the partition.
// A pop that would end empty reports the stall instead.

// stalledError restarts a pop whose claimed partitions have all stalled.
type stalledError struct {
	failure *objectread.Error
}

func (e *stalledError) Error() string { return e.failure.Error() }

func (e *stalledError) Unwrap() error { return e.failure }

// stopClaims ends each claim before its unreadable segment, in the database and in place.
func (svc *Service) stopClaims(
	ctx context.Context, j *dispatch.Claim, claims []pg.Claiming, stops []tieredSegment,
) error {
	if len(stops) == 0 {
		return nil
	}

	// A claim checks the queue's version, so one without a lease saw no reference. Since its commit, the body has left
	// the tail cache and has been moved. The client is told the same as if the database had failed that second read.
	if !j.Leased {
		svc.codec.ReportObject(j.Queue, stops[0].failure)
		return contract.ErrResponseLost
	}

	narrowings := make([]pg.Narrowing, len(stops))
	for k, s := range stops {
		narrowings[k] = narrowingBefore(&claims[s.claim], s.stored.Base)
		svc.codec.ReportObject(j.Queue, s.failure)
	}
	applied, err := svc.applyNarrowings(ctx, j, narrowings)
	if err != nil {
		return err
	}

	for k, s := range stops {
		c := &claims[s.claim]
		_, done := slices.BinarySearch(applied, c.Cursor)
		switch {
		case !done: // a seek or an ack without a lease came between
			c.Outcome = pg.Beyond
			svc.giveBack.Parts(j.Lease(), []leasecache.Part{j.Held(s.claim, c)})
		case narrowings[k].BatchEnd >= 0:
			c.Last = narrowings[k].BatchEnd
			c.Segments = c.Segments[:s.position]
		default:
			c.Outcome = pg.Beyond
			j.Stall(s.claim, s.stored.Body, s.failure)
		}
	}

	switch {
	case slices.ContainsFunc(claims, func(c pg.Claiming) bool { return c.Outcome == pg.Claimed }):
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case len(applied) == 0:
		return contract.ErrRetry
	}
	return &stalledError{failure: stops[0].failure}
}

// narrowingBefore takes the records from an offset on out of a claim, as if they had never been claimed.
func narrowingBefore(c *pg.Claiming, offset int64) pg.Narrowing {
	if offset > c.First {
		return pg.Narrowing{
			Cursor: c.Cursor, Committed: c.First - 1, BatchEnd: offset - 1, Delivered: max(c.Repeated, offset-1),
			Attempt: c.Attempt, KeepRetry: true,
		}
	}

	undo, _ := narrowingOf(c, nil, c.First-1)
	undo.Committed = -1 // a conflating claim begins ahead of its cursor, which must stay
	return undo
}
