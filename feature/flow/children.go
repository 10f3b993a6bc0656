package flow

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/feature/flow/store"
	"waggle/feature/lowerbound"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// childrenPerPoll bounds the flows that one poll cancels.
const childrenPerPoll = 500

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

	flows, failure := c.findFlows(ctx, children)
	for len(flows) > 0 {
		count := cancelBatchSize(flows)
		failure = errors.Join(failure, c.cancel(ctx, flows[:count]))
		flows = flows[count:]
	}

	if failure != nil || len(children) == childrenPerPoll {
		return 0, failure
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

// findFlows returns the children's flows. After an error, it returns those that it has found.
func (c *childCanceller) findFlows(ctx context.Context, children []store.Child) (flows []*store.Flow, failure error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	ids := map[uuid.UUID][]string{}
	for _, child := range children {
		ids[child.Tenant] = append(ids[child.Tenant], child.ID)
	}

	isFound := map[Key]bool{}
	for tenant := range ids {
		found, err := store.FindMany(ctx, c.env.DB, tenant, ids[tenant])
		if err != nil {
			return flows, err
		}
		for _, flow := range found {
			isFound[Key{Tenant: tenant, ID: flow.ID}] = true
		}
		flows = append(flows, found...)
	}

	for _, child := range children {
		if isFound[Key{Tenant: child.Tenant, ID: child.ID}] {
			continue
		}
		flow, err := c.forestall(ctx, child)
		if err != nil {
			failure = err
			continue
		}
		flows = append(flows, flow)
	}
	return flows, failure
}

// forestall stores a cancelled flow in the place of one that has not been submitted, and returns whichever was first.
func (c *childCanceller) forestall(ctx context.Context, child store.Child) (*store.Flow, error) {
	err := c.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.InsertCancelled(tx, child)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c.find(ctx, child.Tenant, child.ID)
}

// cancelBatchSize returns how many of the flows have no more jobs together than one flow can have.
func cancelBatchSize(flows []*store.Flow) int {
	count, jobs := 1, flows[0].Jobs()
	for count < len(flows) && jobs+flows[count].Jobs() <= taskinfo.MaxFlowJobs {
		jobs += flows[count].Jobs()
		count++
	}
	return count
}

// cancel may be repeated, also by several brokers at once. Cancelling the flows' jobs asks for the same of their flows.
// A flow whose jobs cannot be cancelled keeps its request, and holds up no other.
func (c *childCanceller) cancel(ctx context.Context, flows []*store.Flow) error {
	stopping, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	err := c.env.Transact(stopping, func(_ context.Context, tx *pg.BundleTx) error {
		store.CancelAll(tx, flows)
		return nil
	})
	if err != nil {
		return err
	}

	// The flow that has failed may have used up the time.
	done, failure := c.cancelJobs(stopping, flows)
	return errors.Join(failure, c.forget(ctx, done))
}

func (c *childCanceller) forget(ctx context.Context, flows []*store.Flow) error {
	if len(flows) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	for _, flow := range flows {
		c.noteEnd(flow)
	}
	return c.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.ForgetChildren(tx, flows)
		return nil
	})
}
