package group

import (
	"context"
	"sync"
	"time"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
)

const (
	// pollEvery is how soon a waiter learns of a transition on another broker.
	pollEvery = 100 * time.Millisecond
	// maxWait ends a wait that the group's own deadline should have ended.
	maxWait = state.MaxRebalance + time.Minute
	// renewalsPerSession is how often a waiter renews its member's session within the timeout.
	renewalsPerSession = 4
	// otherProtocolDelay holds back the refusal of a member that waits for those of the other protocol. Java and
	// franz-go join again without a pause, and each attempt locks the group.
	otherProtocolDelay = time.Second
)

// waiter asks to be told once that a group has changed, or has a deadline to apply.
type waiter struct {
	key Key
	// token is that of the group as the waiter knows it.
	token int64
	// gone is closed when the request has ended.
	gone <-chan struct{}
	// changed receives a function that reads the group, once for all waiters.
	changed chan func() (*store.Snapshot, error)
}

// await keeps a member alive until waits returns false or an error. seen is the result of the member's transition.
// waits must not change the group.
func (c *Coordinator) await(ctx context.Context, key Key, memberID string, seen *store.Snapshot,
	waits func(*state.Group) (bool, error),
) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	renewal := time.NewTicker(seen.Member(memberID).Session / renewalsPerSession)
	defer renewal.Stop()

	changed := c.watch(ctx, key, seen.Token)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()

		case <-renewal.C:
			if _, err := c.renew(ctx, key, memberID); err != nil {
				return err
			}

		case read := <-changed:
			snapshot, err := read()
			if err != nil {
				return err
			}
			if more, err := waits(snapshot.Group); err != nil || !more {
				return err
			}
			changed = c.watch(ctx, key, snapshot.Token)
		}
	}
}

func (c *Coordinator) watch(ctx context.Context, key Key, token int64) <-chan func() (*store.Snapshot, error) {
	changed := make(chan func() (*store.Snapshot, error), 1)
	c.waiters.add(&waiter{key: detach(key), token: token, gone: ctx.Done(), changed: changed})
	return changed
}

func (c *Coordinator) poll(ctx context.Context) {
	for {
		waiters := c.waiters.take(ctx)
		if waiters == nil {
			return
		}

		for _, w := range c.wake(ctx, waiters) {
			c.waiters.add(w)
		}

		select {
		case <-ctx.Done():
		case <-c.changed:
		case <-time.After(pollEvery):
		}
	}
}

// wake tells the waiters whose groups have changed, and returns the others. If the poll fails they keep waiting, until
// their next heartbeat fails too.
func (c *Coordinator) wake(ctx context.Context, waiters []*waiter) (unchanged []*waiter) {
	var keys []Key
	byGroup := map[Key][]*waiter{}
	for _, w := range waiters {
		select {
		case <-w.gone:
			continue
		default:
		}

		if byGroup[w.key] == nil {
			keys = append(keys, w.key)
		}
		byGroup[w.key] = append(byGroup[w.key], w)
	}
	if len(keys) == 0 {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	polled, err := store.Poll(limited, c.db, keys)

	for i, key := range keys {
		// A waiter makes the read, so that a locked group does not hold up the others.
		read := sync.OnceValues(func() (*store.Snapshot, error) { return c.current(ctx, key) })
		for _, w := range byGroup[key] {
			if err == nil && (polled[i].Due || polled[i].Token != w.token) {
				w.changed <- read
			} else {
				unchanged = append(unchanged, w)
			}
		}
	}
	return unchanged
}
