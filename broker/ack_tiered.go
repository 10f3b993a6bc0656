package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/ackrule"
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
	// letterTimeout bounds how long a request waits for the object store.
	letterTimeout = 10 * time.Second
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
func (b *Broker) openLetterRecord(s *ackSet, stored pg.Segment, offset int64) (segment.Segment, int, error) {
	index := int(offset - stored.Base)
	if objectref.Is(stored.Body) {
		if entry := b.decodedAlready(s, &stored); entry != nil {
			return entry.Segment, index, nil
		}
		if s.source != nil && s.source.body != nil && bytes.Equal(s.source.reference, stored.Body) {
			stored.Body = s.source.body
		}
		if !b.config.Objects.ResolveCached(&stored.Body, objectread.Random) {
			s.source = &letterSource{reference: stored.Body}
			return segment.Segment{}, 0, errBodyAbsent
		}
	}

	decoded, err := b.openOne(s.queue.id, s.partition.id, &stored, index)
	return decoded, 0, err
}

func (b *Broker) decodedAlready(s *ackSet, stored *pg.Segment) *tail.Entry {
	if s.source != nil {
		for _, entry := range s.source.claimed {
			if entry.Base == stored.Base {
				return entry
			}
		}
	}
	entry, _ := b.tail.Get(s.partition.id, stored.Base, stored.CreatedAt)
	return entry
}

// downloadLetters fetches the bodies that the sets lack. It returns an error or nil for each set.
func (b *Broker) downloadLetters(ctx context.Context, sets []*ackSet) []error {
	bodies := make([]*[]byte, len(sets))
	for i, s := range sets {
		s.source.body = s.source.reference
		bodies[i] = &s.source.body
	}

	failures := make([]error, len(sets))
	for i, err := range b.config.Objects.Resolve(ctx, bodies, objectread.Random) {
		if err != nil {
			sets[i].source = nil
			failures[i] = b.unreadable(sets[i].queue, err)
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
func (b *Broker) ackTiered(ctx context.Context, group string, sets []*ackSet, items []AckItem, results []AckResult) {
	sets = lackingBodies(sets, results)
	if len(sets) == 0 {
		return
	}
	downloading, cancel := context.WithTimeout(ctx, letterTimeout)
	defer cancel()

	completed, rest := splitCompleted(sets)
	b.ackInDatabase(ctx, group, completed, items, results)

	for chunk := range slices.Chunk(rest, maxTogether) {
		lacking := chunk
		for try := 0; try < maxLetterDownloads && len(lacking) > 0 && downloading.Err() == nil; try++ {
			var fetched []*ackSet
			for i, err := range b.downloadLetters(downloading, lacking) {
				if err != nil {
					lacking[i].fail(results, CauseOf(err).Error(), err)
					continue
				}
				fetched = append(fetched, lacking[i])
			}
			b.ackInDatabase(ctx, group, fetched, items, results)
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

// bodyFetcher is the error of an attempt that can succeed once Fetch has downloaded bodies.
type bodyFetcher interface {
	error
	Fetch(ctx context.Context) error
}

// absentLetters is the bodyFetcher for the dead letters of a bundle.
type absentLetters struct {
	b    *Broker
	sets []*ackSet
}

func (*absentLetters) Error() string { return errBodyAbsent.Error() }

func (*absentLetters) Unwrap() error { return errBodyAbsent }

// Fetch implements bodyFetcher.
func (e *absentLetters) Fetch(ctx context.Context) error {
	return errors.Join(e.b.downloadLetters(ctx, e.sets)...)
}

// decideSets decides on each cursor. It goes on after an absent body, so that one download fetches them all.
func (u *bundle) decideSets(ctx context.Context, tx *pg.BundleTx) error {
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
		return &absentLetters{b: u.b, sets: lacking}
	}
	return nil
}

// fetch downloads bodies between two attempts. Meanwhile, other pushes may use the bundle's admission capacity.
func (u *bundle) fetch(ctx context.Context, absent bodyFetcher) error {
	downloading, cancel := context.WithTimeout(ctx, letterTimeout)
	defer cancel()
	if u.room == nil {
		return absent.Fetch(downloading)
	}

	size := u.room.Size()
	u.room.Release()
	if err := absent.Fetch(downloading); err != nil {
		return err
	}
	if u.room.Resize(ctx, size, admissionPatience) != nil {
		return &Rollback{Reason: ReasonDatabase, Text: overloadedText, Cause: errOverloaded}
	}
	return nil
}
