package produce

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/broker"
)

// Limits are what a topic's settings require of each batch.
type Limits struct {
	// Bytes bounds the batch as it was sent.
	Bytes int
	// Before and After bound the distance of a timestamp from the broker's clock, in milliseconds.
	Before, After int64
}

// LimitSource returns the limits of a topic. They may come from a cache, unless reload is set.
type LimitSource func(ctx context.Context, target Target, reload bool) (Limits, error)

// check returns why a batch is refused at a time in Unix milliseconds, or nil.
func (l Limits) check(batch Decoded, now int64) *Failure {
	switch {
	case batch.sentBytes > l.Bytes:
		return Refuse(kerr.MessageTooLarge, "the topic's max.message.bytes is %d; send smaller batches", l.Bytes)
	case now-batch.oldest > l.Before:
		return Refuse(kerr.InvalidTimestamp, "the topic accepts timestamps up to %d ms in the past", l.Before)
	case batch.newest-now > l.After:
		return Refuse(kerr.InvalidTimestamp, "the topic accepts timestamps up to %d ms in the future", l.After)
	}
	return nil
}

// withinLimits refuses the batches that exceed their topic's limits, and removes them from work.valid. It returns the
// others. A refusal is final, so it never rests on cached limits.
func (s *Service) withinLimits(ctx context.Context, target Target, work *appendWork) ([]broker.ProduceBatch, error) {
	now := time.Now().UnixMilli()
	limits, err := s.limits(ctx, target, false)
	exceeds := func(batch Decoded) bool { return limits.check(batch, now) != nil }
	if err == nil && slices.ContainsFunc(work.decoded, exceeds) {
		limits, err = s.limits(ctx, target, true)
	}
	if err != nil {
		return nil, err
	}

	accepted := make([]broker.ProduceBatch, 0, len(work.decoded))
	for i, batch := range work.valid {
		batch.Failure = limits.check(work.decoded[i], now)
		if batch.Failure == nil {
			accepted = append(accepted, work.decoded[i].ProduceBatch)
		}
	}
	work.valid = slices.DeleteFunc(work.valid, func(batch *Batch) bool { return batch.Failure != nil })
	return accepted, nil
}
