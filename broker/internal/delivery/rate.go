package delivery

import (
	"context"
	"math"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/pg"
)

const (
	// minRateWait keeps a high rate limit from causing a transaction for every message.
	minRateWait = 10 * time.Millisecond
	// maxRateWait keeps the wait for a very low rate within the range of time.Duration.
	maxRateWait = time.Hour
)

// bucket is a token bucket at one moment. It holds one second's worth of tokens, and at least one.
type bucket struct {
	// rate is 0 for no limit.
	rate   float64
	tokens float64
	taken  bool
}

func newBucket(group *store.Locked) bucket {
	if group.RateAt == nil {
		return bucket{rate: group.RatePerSecond, tokens: burstOf(group.RatePerSecond)}
	}
	return refilled(group.RatePerSecond, group.RateTokens, group.Now.Sub(*group.RateAt))
}

func burstOf(rate float64) float64 { return max(rate, 1) }

// refilled returns the bucket that had these tokens some time ago.
func refilled(rate, tokens float64, elapsed time.Duration) bucket {
	return bucket{rate: rate, tokens: min(tokens+max(elapsed.Seconds(), 0)*rate, burstOf(rate))}
}

// available returns how many messages may be delivered now.
func (b *bucket) available() int {
	if b.rate == 0 {
		return math.MaxInt32
	}
	return int(b.tokens)
}

func (b *bucket) take(messages int) {
	if b.rate == 0 || messages == 0 {
		return
	}
	b.tokens -= float64(messages)
	b.taken = true
}

// wait returns the time until a message may be delivered, or 0 if one may be now.
func (b *bucket) wait() time.Duration {
	if b.available() > 0 {
		return 0
	}
	seconds := min((1-b.tokens)/b.rate, maxRateWait.Seconds())
	return max(time.Duration(math.Ceil(seconds*float64(time.Second))), minRateWait)
}

// Allowance is what the rate limit of a partition-delivery group allows.
type Allowance struct {
	// Messages may be delivered now.
	Messages int
	// Wait is the time until one may be, if Messages is 0.
	Wait time.Duration
}

// PeekRate reads a group's allowance without using any of it. It returns pg.ErrNoGroup if the group is gone.
func PeekRate(ctx context.Context, db *pg.DB, groupID int64) (Allowance, error) {
	group, err := store.PeekRate(ctx, db, groupID)
	if err != nil {
		return Allowance{}, err
	}

	b := newBucket(group)
	return Allowance{Messages: b.available(), Wait: b.wait()}, nil
}

// TakeRate charges the messages to the group's rate limit, if it allows all of them.
func TakeRate(ctx context.Context, db *pg.DB, groupID int64, messages int) (allowed bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		group, err := store.LockRate(ctx, tx, groupID)
		if err != nil {
			return err
		}

		b := newBucket(group)
		allowed = b.available() >= messages
		if !allowed {
			return nil
		}
		b.take(messages)
		return store.WriteRate(ctx, tx, groupID, b.tokens, group.Now)
	})
	return allowed, err
}
