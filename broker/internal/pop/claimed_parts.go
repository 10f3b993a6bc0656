package pop

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/tail"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// tieredSegment is a claimed segment whose body is in the object store.
type tieredSegment struct {
	// claim is the index of its claim, and position its index in that claim.
	claim, position int
	stored          *pg.Segment
	failure         *objectread.Error
}

// claimedParts reads the segments of each claim, without those that retention has emptied. It cuts a claim off at its
// first unreadable tiered body, and returns that body's error if no claim is left.
func (svc *Service) claimedParts(ctx context.Context, outcome dispatch.Outcome) ([]claimedPart, error) {
	job := outcome.Claim
	parts := make([]claimedPart, len(outcome.Results))
	var tiered []tieredSegment
	for i := range outcome.Results {
		c := &outcome.Results[i]
		if c.Outcome != pg.Claimed {
			continue
		}
		if cached := outcome.Cached(i); cached != nil {
			parts[i].segments = cached
			svc.tail.CountHits(len(parts[i].segments))
			continue
		}

		segments, err := svc.segmentsOf(ctx, job.Partition(i), c)
		if err != nil {
			if err := svc.refusePart(job, &parts[i], err); err != nil {
				return nil, err
			}
			continue
		}
		parts[i].segments = segments
		for k, entry := range segments {
			if entry == nil && c.Segments[k].Body != nil {
				tiered = append(tiered, tieredSegment{claim: i, position: k, stored: &c.Segments[k]})
			}
		}
	}

	if len(tiered) > 0 {
		if err := svc.addTiered(ctx, outcome, parts, tiered); err != nil {
			return nil, err
		}
	}
	for i := range parts {
		parts[i].segments = slices.DeleteFunc(parts[i].segments, func(entry *tail.Entry) bool { return entry == nil })
	}
	return parts, nil
}

// refusePart marks a leased part that cannot be decrypted. It returns any other error, which fails the pop.
func (svc *Service) refusePart(job *dispatch.Claim, part *claimedPart, err error) error {
	err = svc.codec.Report(job.Queue, err)
	if !job.Leased || !errors.As(err, &part.unreadable) {
		return err
	}
	part.segments = nil
	return nil
}

// segmentsOf decodes the segments of a claim. An entry is nil if c.Segments is left with no body or a reference there.
func (svc *Service) segmentsOf(ctx context.Context, p *catalog.Partition, c *pg.Claiming) ([]*tail.Entry, error) {
	entries := make([]*tail.Entry, len(c.Segments))
	var absent []pg.Place
	var absentAt []int
	for i := range c.Segments {
		s := &c.Segments[i]
		if s.Body == nil || objectref.Is(s.Body) {
			entries[i], _ = svc.tail.Get(p.ID, s.Base, s.CreatedAt)
		}
		if s.Body == nil && entries[i] == nil {
			absent = append(absent, pg.Place{Partition: p.ID, Base: s.Base})
			absentAt = append(absentAt, i)
		}
	}

	if len(absent) > 0 {
		read, err := svc.db.ReadSegments(ctx, absent)
		if err != nil {
			return nil, contract.ReadFailure(err)
		}
		for k, i := range absentAt {
			if read[k].Body != nil {
				c.Segments[i] = read[k]
			}
		}
	}

	for i := range c.Segments {
		s := &c.Segments[i]
		if s.Body == nil || objectref.Is(s.Body) {
			continue
		}
		decoded, err := svc.codec.Decode(p, s)
		if err != nil {
			return nil, err
		}
		entries[i] = decoded
	}
	return entries, nil
}

// addTiered downloads the segments and decodes them into their parts.
func (svc *Service) addTiered(
	ctx context.Context, outcome dispatch.Outcome, parts []claimedPart, tiered []tieredSegment,
) error {
	job := outcome.Claim
	svc.downloadClaimed(ctx, job, tiered)

	var stops []tieredSegment
	for _, s := range tiered {
		part := &parts[s.claim]
		switch {
		case s.position >= len(part.segments): // the part ends before it
		case s.failure != nil:
			part.segments = part.segments[:s.position]
			stops = append(stops, s)
		default:
			decoded, err := svc.codec.Decode(job.Partition(s.claim), s.stored)
			if err == nil {
				part.segments[s.position] = decoded
			} else if err := svc.refusePart(job, part, err); err != nil {
				return err
			}
		}
	}

	if err := svc.stopClaims(ctx, job, outcome.Results, stops); err != nil {
		return err
	}
	return ctx.Err() // autoAck must not commit for a client that left during the download
}

// downloadClaimed gives each segment its body or a failure.
func (svc *Service) downloadClaimed(ctx context.Context, job *dispatch.Claim, tiered []tieredSegment) {
	leavesDownloads := job.Leased && svc.objects != nil && job.Set.StoreIsFailing()
	bodies := make([]*[]byte, len(tiered))
	for i, s := range tiered {
		bodies[i] = &s.stored.Body
		if !svc.delivery.Downloads().Resolve(bodies[i], objectread.Sequential) && leavesDownloads {
			tiered[i].failure = codec.ErrDownloading
		}
	}
	if leavesDownloads {
		return
	}

	// Unlike a deadline, a cancellation is not counted as a failure of the store.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := svc.timing.Database
	if job.Leased {
		timeout = readTimeout(job.LeaseTime(), svc.timing.LeasedRead)
	}
	timer := time.AfterFunc(timeout, func() {
		job.Set.MarkStoreFailing()
		cancel()
	})
	defer timer.Stop()

	for i, err := range svc.objects.Resolve(ctx, bodies, objectread.Sequential) {
		failure, failed := errors.AsType[*objectread.Error](err)
		if failed && !failure.Damaged && ctx.Err() != nil {
			failure = codec.ErrDownloading
		}
		tiered[i].failure = failure
	}
}

// readTimeout leaves most of the lease to the consumer. A lease that expired would also count as a delivery.
func readTimeout(lease, limit time.Duration) time.Duration { return min(limit, lease/4) }
