package pg

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"waggle/internal/lib/retry"
)

const (
	// safeMargin allows for small corrections of the server's clock.
	safeMargin = time.Second
	// sampleReuse limits how often client requests read pg_locks. An older safe point is still safe.
	sampleReuse = 100 * time.Millisecond
	// maxResamples limits the wait for writers of unknown age to about 100 ms.
	maxResamples = 5
)

var resampleRetry = retry.Policy{Initial: 4 * time.Millisecond, Max: 50 * time.Millisecond}

// writerTracker dates the transactions that write segments. PostgreSQL may hide when one began, but a writer that the previous sample
// lacks has stamped nothing before that sample. The zero value is ready for concurrent use.
type writerTracker struct{ latest atomic.Pointer[writerSample] }

// writerSample lists the writers at one moment. It is immutable.
type writerSample struct {
	taken           time.Time // by the local clock
	at, serverStart time.Time
	// earliest holds a lower bound for the segment timestamps of each writer.
	earliest map[string]time.Time
	// undated are the writers, new in this sample, whose bound may be much too early.
	undated []string
}

// sample waits briefly for undated writers: most are ordinary flushes that end within milliseconds.
func (t *writerTracker) sample(ctx context.Context, db Querier) (*writerSample, error) {
	s, err := readWriters(ctx, db, t.latest.Load())
	if err != nil {
		return nil, err
	}
	undated, delays := s.undated, resampleRetry.Start()
	for n := 0; n < maxResamples && slices.ContainsFunc(undated, s.has); n++ {
		if err := delays.Wait(ctx); err != nil {
			return nil, err
		}
		if s, err = readWriters(ctx, db, s); err != nil {
			return nil, err
		}
	}
	t.latest.Store(s)
	return s, nil
}

// readWriters takes a sample. previous is nil, or any sample completed before the call.
func readWriters(ctx context.Context, db Querier, previous *writerSample) (*writerSample, error) {
	s := &writerSample{taken: time.Now(), earliest: map[string]time.Time{}}
	var id string
	var began *time.Time
	var connected time.Time
	columns := []any{&s.at, &s.serverStart, &id, &began, &connected}
	err := forEach(ctx, db, "segment_writers", nil, columns, func() error {
		switch {
		case began != nil:
			s.earliest[id] = *began
		case id != "":
			s.addHidden(id, connected, previous)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read safe point: %w", err)
	}
	return s, nil
}

// addHidden records a writer that is only known to have begun after earliest.
func (s *writerSample) addHidden(id string, earliest time.Time, previous *writerSample) {
	if previous != nil && previous.serverStart.Equal(s.serverStart) && !previous.at.After(s.at) {
		if previous.has(id) {
			s.earliest[id] = previous.earliest[id]
			return
		}
		if previous.at.After(earliest) {
			earliest = previous.at
		}
	}
	s.earliest[id] = earliest
	if s.at.Sub(earliest) > safeMargin {
		s.undated = append(s.undated, id)
	}
}

func (s *writerSample) has(id string) bool {
	_, found := s.earliest[id]
	return found
}

func (s *writerSample) pollPoint(maxAge time.Duration) PollPoint {
	p := PollPoint{Since: s.at, Now: s.at}
	for id, earliest := range s.earliest {
		if s.at.Sub(earliest) > maxAge {
			p.Late = append(p.Late, id)
		} else if earliest.Before(p.Since) {
			p.Since = earliest
		}
	}
	p.Since = p.Since.Add(-safeMargin)
	return p
}
