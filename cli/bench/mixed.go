package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/google/uuid"
)

// mixedPart is one of the loads that the row mixed runs at once, each by a runner of its own.
type mixedPart struct {
	name string
	run  func(r *runner, ctx context.Context) (*sample, error)
}

var mixedParts = []mixedPart{
	{"push", func(r *runner, ctx context.Context) (*sample, error) {
		return r.pushSide(ctx, sideMixed, connections100, batch100, partitions, r.targets[:1])
	}},
	{"drain", (*runner).drainBeside},
	{"pipeline", func(r *runner, ctx context.Context) (*sample, error) { return r.pipelineSide(ctx, sidePipeline) }},
	{"fan-out", func(r *runner, ctx context.Context) (*sample, error) {
		shape := live100Shape()
		shape.groups = r.config.Groups
		return r.liveSide(ctx, sideMixed, shape)
	}},
	{"wake", (*runner).wakeSide},
}

// commonStart makes sides of several runners count at the same time, however long each takes to prepare.
type commonStart struct {
	ready chan struct{}
	// begun is closed when span is set.
	begun chan struct{}
	span  span
}

// await is called by each side when it is prepared. Without a span, because the context has ended, its load ends at once.
func (c *commonStart) await(ctx context.Context) span {
	c.ready <- struct{}{}
	select {
	case <-c.begun:
		return c.span
	case <-ctx.Done():
		return span{}
	}
}

// mixedSide runs everything at once: each part for a tenant of its own, or all for the same.
func (r *runner) mixedSide(ctx context.Context, side string) (*sample, error) {
	parts := mixedParts
	if len(r.targets) < 2 {
		r.note("only one broker: mixed runs without its wake workload")
		parts = parts[:len(parts)-1]
	}
	apart := side == sideMixed
	if apart && !r.tenancy(ctx) {
		r.note("the brokers are single-tenant: mixed uses one tenant")
		apart = false
	}
	start := &commonStart{ready: make(chan struct{}, len(parts)), begun: make(chan struct{})}
	runners := make([]*runner, len(parts))
	for i := range parts {
		tenant := r.cluster.Tenant
		if apart {
			tenant = uuid.NewString()
		}
		var err error
		if runners[i], err = r.beside(ctx, tenant, start); err != nil {
			return nil, err
		}
	}

	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	samples := make([]*sample, len(parts))
	var parted sync.WaitGroup
	for i, part := range parts {
		parted.Go(func() {
			got, err := part.run(runners[i], running)
			if err != nil {
				cancel(fmt.Errorf("%s: %w", part.name, err))
			}
			samples[i] = got
		})
	}
	for range parts {
		select {
		case <-start.ready:
		case <-running.Done():
		}
	}
	start.span = r.nextSpan(r.config.WarmUp)
	close(start.begun)
	spent := r.meter(running, start.span, r.cluster.pids())
	parted.Wait()
	if err := context.Cause(running); err != nil {
		return nil, err
	}
	got := mix(parts, samples)
	got.cost, got.rate = spent, float64(got.messages)/r.config.Side.Seconds()
	for _, o := range runners {
		for _, note := range o.notes {
			r.note("%s", note)
		}
	}
	return got, nil
}

// mix adds the parts up, and keeps each.
func mix(parts []mixedPart, samples []*sample) *sample {
	sum := &sample{latencies: newHistogram(), tally: &Tally{}, mixed: map[string]*sample{}}
	for i, got := range samples {
		sum.merge(got)
		if got.tally != nil {
			sum.tally.add(*got.tally)
		}
		sum.mixed[parts[i].name] = got
	}
	return sum
}

// beside is a runner for a tenant, whose sides count from a common start. What it makes is removed together with what r makes.
func (r *runner) beside(ctx context.Context, tenant string, start *commonStart) (*runner, error) {
	o := &runner{config: r.config, cluster: r.cluster, start: start}
	o.config.Profile, o.config.Progress = false, io.Discard
	o.cluster.Tenant, o.cluster.Brokers = tenant, slices.Clone(r.cluster.Brokers)
	for i := range o.cluster.Brokers {
		o.cluster.Brokers[i].PID = 0 // r measures what all of them cost
	}
	r.others = append(r.others, o)
	if err := o.connect(); err != nil {
		return nil, err
	}
	if r.db == nil {
		return o, nil
	}
	var err error
	o.db, err = r.db.another(ctx)
	return o, err
}

// closeOthers deletes the queues of the runners beside this one, and ends them.
func (r *runner) closeOthers() error {
	var errs []error
	for _, o := range r.others {
		errs = append(errs, o.close())
	}
	r.others = nil
	return errors.Join(errs...)
}
