package timesearch

import (
	"cmp"
	"context"
	"slices"

	"waggle/api/kafka/timesearch/store"
)

// search answers one query. It skips every span that cannot hold a better record than the best so far.
type search struct {
	log       *partitionLog
	timestamp int64
	best      *Record
}

func (s *search) run(ctx context.Context) error {
	// The highest timestamp is usually in the last block, so that search reads a page of blocks before any records.
	var waiting []store.Span
	for from := s.log.Start; from < s.log.High && !s.finished(); {
		blocks, err := s.log.blocks(ctx, from)
		if err != nil {
			return err
		}
		from = blocks[len(blocks)-1].Next
		waiting = append(waiting, blocks...)
		if s.timestamp == Highest && from < s.log.High && len(waiting) < store.PageSize {
			continue
		}

		if err := s.visit(ctx, waiting, s.searchBlock); err != nil {
			return err
		}
		waiting = nil
	}
	return nil
}

// finished reports whether no later offset can be better.
func (s *search) finished() bool { return s.timestamp != Highest && s.best != nil }

// improves reports whether a record would be better than the best so far.
func (s *search) improves(offset, timestamp int64) bool {
	switch {
	case timestamp < max(s.timestamp, 0):
		return false
	case s.best == nil:
		return true
	case s.timestamp == Highest && timestamp != s.best.Timestamp:
		return timestamp > s.best.Timestamp
	default:
		return offset < s.best.Offset
	}
}

// visit descends into the spans that may hold a better record, the most promising first.
func (s *search) visit(ctx context.Context, spans []store.Span, descend func(context.Context, store.Span) error) error {
	if s.timestamp == Highest {
		slices.SortStableFunc(spans, func(a, b store.Span) int { return cmp.Compare(b.Max, a.Max) })
	}

	for _, span := range spans {
		if !s.improves(span.First, span.Max) {
			continue
		}
		if err := descend(ctx, span); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) searchBlock(ctx context.Context, block store.Span) error {
	segments, _, err := s.log.segments(ctx, max(block.First, s.log.Start), block.Next)
	if err != nil {
		return err
	}
	return s.visit(ctx, segments, s.searchRecords)
}

func (s *search) searchRecords(ctx context.Context, span store.Span) error {
	return s.log.read(ctx, span, func(r Record) bool {
		if s.improves(r.Offset, r.Timestamp) {
			s.best = new(r)
		}
		return !s.finished()
	})
}
