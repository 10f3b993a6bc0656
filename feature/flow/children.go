package flow

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/feature/flow/store"
	"waggle/feature/lowerbound"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// childrenPerPoll bounds the flows that one poll cancels, and childrenAtOnce those that it works on together.
const childrenPerPoll, childrenAtOnce = 200, 4

// childCanceller cancels the flows of cancelled jobs. It belongs to one goroutine.
type childCanceller struct {
	*Service
	bound lowerbound.Bound
	// unfinished is the time of the first request that the last poll found, which may have failed.
	unfinished *time.Time
}

// poll handles the oldest requests, and returns the time until the next poll.
func (c *childCanceller) poll(ctx context.Context) (time.Duration, error) {
	if !c.env.DB.HasStep(migration.ChildCancellations) {
		return time.Hour, nil
	}

	ctx = pg.OneHistory(ctx)
	children, err := c.findRequests(ctx)
	if err != nil {
		return 0, err
	}

	var cancels errgroup.Group
	cancels.SetLimit(childrenAtOnce)
	for _, child := range children {
		cancels.Go(func() error { return c.cancel(ctx, child) })
	}
	if err := cancels.Wait(); err != nil || len(children) == childrenPerPoll {
		return 0, err
	}
	return time.Hour, nil
}

func (c *childCanceller) findRequests(ctx context.Context) (children []store.Child, _ error) {
	err := c.bound.Run(ctx, c.env.DB, func(since time.Time) (now time.Time, rows int, err error) {
		if c.unfinished != nil {
			since = lowerbound.Earlier(since, *c.unfinished)
		}
		children, now, err = store.FindChildren(ctx, c.env.DB, since, childrenPerPoll)
		return now, len(children), err
	})
	if err != nil {
		return nil, err
	}

	c.unfinished = nil
	if len(children) > 0 {
		c.unfinished = &children[0].RequestedAt
	}
	return children, nil
}

// cancel may be repeated, also by several brokers at once. Cancelling the flow's jobs asks for the same of their flows.
func (c *childCanceller) cancel(ctx context.Context, child store.Child) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	flow, err := c.findOrForestall(ctx, child)
	if err != nil {
		return err
	}
	if _, err := c.stop(ctx, flow); err != nil {
		return err
	}
	c.noteEnd(flow)

	return c.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.ForgetChild(tx, child)
		return nil
	})
}

// findOrForestall returns the child's flow. If that has not been submitted, a cancelled one takes its place.
func (c *childCanceller) findOrForestall(ctx context.Context, child store.Child) (*store.Flow, error) {
	flow, err := store.Find(ctx, c.env.DB, child.Tenant, child.ID)
	if flow != nil || err != nil {
		return flow, err
	}

	err = c.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.InsertCancelled(tx, child)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c.find(ctx, child.Tenant, child.ID)
}
