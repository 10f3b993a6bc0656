package ack

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// A dead letter is a copy of its message, and is made under the cursor's lock. If the body is tiered and not in memory,
// the transaction rolls back with errBodyAbsent. The request downloads the body while it holds nothing, and starts
// again with it.

const (
	// maxLetterDownloads bounds those restarts. A second one is needed only if the cursor or the body has moved.
	maxLetterDownloads = 3
)

var errBodyAbsent = fault.Cause{
	Reason: fault.ObjectStoreUnavailable,
	Detail: objectread.CodeUnavailable + " the message to dead-letter has not been downloaded yet; retry later",
}

// letterSource is what a set carries from one attempt to the next, because caches may not keep it.
type letterSource struct {
	// claimed has the segments that a pop has read.
	claimed []*tail.Entry
	// reference is what an attempt could not resolve, and body is nil until that has been downloaded.
	reference, body []byte
	// completed has the indexes of the items that complete messages before the dead letter, in order.
	completed []int
}

// openLetterRecord returns a segment that has the record at the offset, and its index there. It never waits.
func (svc *Service) openLetterRecord(s *ackSet, stored pg.Segment, offset int64) (segment.Segment, int, error) {
	index := int(offset - stored.Base)
	if objectref.Is(stored.Body) {
		if entry := svc.decodedAlready(s, &stored); entry != nil {
			return entry.Segment, index, nil
		}
		if s.source != nil && s.source.body != nil && bytes.Equal(s.source.reference, stored.Body) {
			stored.Body = s.source.body
		}
		if !svc.objects.ResolveCached(&stored.Body, objectread.Random) {
			s.source = &letterSource{reference: stored.Body}
			return segment.Segment{}, 0, errBodyAbsent
		}
	}

	decoded, err := svc.codec.DecodeRecord(s.queue.ID, s.partition.ID, &stored, index)
	return decoded, 0, err
}

func (svc *Service) decodedAlready(s *ackSet, stored *pg.Segment) *tail.Entry {
	if s.source != nil {
		for _, entry := range s.source.claimed {
			if entry.Base == stored.Base {
				return entry
			}
		}
	}
	entry, _ := svc.tail.Get(s.partition.ID, stored.Base, stored.CreatedAt)
	return entry
}

// downloadLetters fetches the bodies that the sets lack. It returns an error or nil for each set.
func (svc *Service) downloadLetters(ctx context.Context, sets []*ackSet) []error {
	bodies := make([]*[]byte, len(sets))
	for i, s := range sets {
		s.source.body = s.source.reference
		bodies[i] = &s.source.body
	}

	failures := make([]error, len(sets))
	for i, err := range svc.objects.Resolve(ctx, bodies, objectread.Random) {
		if err != nil {
			sets[i].source = nil
			failures[i] = svc.codec.Report(sets[i].queue, err)
		}
	}
	return failures
}

// completedBefore returns the indexes of the set's items that complete a message below the offset.
func (s *ackSet) completedBefore(list []ackrule.Item, offset int64) (indexes []int) {
	for k, item := range list {
		if item.Status == ackrule.Status(AckCompleted) && item.Offset >= 0 && item.Offset < offset {
			indexes = append(indexes, s.indexes[k])
		}
	}
	return indexes
}

// ackTiered serves the sets that have failed with errBodyAbsent.
func (svc *Service) ackTiered(ctx context.Context, group string, sets []*ackSet, items []AckItem, results []AckResult) {
	sets = lackingBodies(sets, results)
	if len(sets) == 0 {
		return
	}
	downloading, cancel := context.WithTimeout(ctx, svc.timing.Download)
	defer cancel()

	completed, rest := splitCompleted(sets)
	svc.ackInDatabase(ctx, group, completed, items, results)

	for chunk := range slices.Chunk(rest, maxTogether) {
		lacking := chunk
		for try := 0; try < maxLetterDownloads && len(lacking) > 0 && downloading.Err() == nil; try++ {
			var fetched []*ackSet
			for i, err := range svc.downloadLetters(downloading, lacking) {
				if err != nil {
					lacking[i].fail(results, contract.CauseOf(err).Error(), err)
					continue
				}
				fetched = append(fetched, lacking[i])
			}
			svc.ackInDatabase(ctx, group, fetched, items, results)
			lacking = lackingBodies(fetched, results)
		}
		clear(chunk) // frees the bodies
	}
}

func lackingBodies(sets []*ackSet, results []AckResult) (lacking []*ackSet) {
	for _, s := range sets {
		if s.source != nil && results[s.indexes[0]].Cause == errBodyAbsent {
			lacking = append(lacking, s)
		}
	}
	return lacking
}

// splitCompleted divides each set into the completions before its dead letter, which need no body, and the rest.
func splitCompleted(sets []*ackSet) (completed, rest []*ackSet) {
	for _, s := range sets {
		before := *s
		before.indexes = s.source.completed
		if len(before.indexes) > 0 {
			completed = append(completed, &before)
		}

		after := *s
		after.source = &letterSource{reference: s.source.reference}
		after.indexes = slices.DeleteFunc(slices.Clone(s.indexes), func(i int) bool {
			_, found := slices.BinarySearch(before.indexes, i)
			return found
		})
		rest = append(rest, &after)
	}
	return completed, rest
}

// absentLetters is the bodyFetcher for the dead letters of a bundle.
type absentLetters struct {
	svc  *Service
	sets []*ackSet
}

func (*absentLetters) Error() string { return errBodyAbsent.Error() }

func (*absentLetters) Unwrap() error { return errBodyAbsent }

// Fetch implements bodyFetcher.
func (e *absentLetters) Fetch(ctx context.Context) error {
	return errors.Join(e.svc.downloadLetters(ctx, e.sets)...)
}

// decideSets decides on each cursor. It goes on after an absent body, so that one download fetches them all.
func (u *Tx) decideSets(ctx context.Context, tx *pg.BundleTx) error {
	var lacking []*ackSet
	for i, s := range u.sets {
		err := s.decide(ctx, u, tx, i)
		if errors.Is(err, errBodyAbsent) {
			lacking = append(lacking, &s.ackSet)
		} else if err != nil {
			return err
		}
	}

	if len(lacking) > 0 {
		return &absentLetters{svc: u.svc, sets: lacking}
	}
	return nil
}
