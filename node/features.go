package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/clock"
	"waggle/feature/compaction"
	"waggle/feature/connector/host"
	"waggle/feature/cron"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/feature/sizelimit"
	jobstep "waggle/feature/step"
	"waggle/feature/task"
	"waggle/feature/timer"
	"waggle/internal/lib/fairshare"
	"waggle/mesh"
	"waggle/pg"
)

// FeatureLimits bound each tenant's use of the key-value store, timers, schedules and ephemeral queues. A zero field selects its default.
type FeatureLimits struct {
	// KVKeys and Timers default to 10 million, and Schedules to 10,000.
	KVKeys, Timers, Schedules int64
	// SuspendedJobs and Signals default to 10 million.
	SuspendedJobs, Signals int64
	// EphemeralBytes is for all tenants on one broker. The default is 256 MiB.
	EphemeralBytes int64
	// Rate is in operations per second, for each feature and broker. The default is 200,000.
	Rate int
	// Tenants lists the tenants that may use the features. Empty means all.
	Tenants []uuid.UUID
}

func (l *FeatureLimits) check(refuse func(flag string, value any, cause string)) {
	for flag, value := range map[string]int64{
		"ephemeral-bytes": l.EphemeralBytes, "max-kv-keys": l.KVKeys, "max-timers": l.Timers, "max-schedules": l.Schedules, "feature-rate": int64(l.Rate),
		"max-suspended-jobs": l.SuspendedJobs, "max-signals": l.Signals,
	} {
		if value < 0 {
			refuse(flag, value, "must not be negative")
		}
	}
}

// features are the services that are built on the broker and have tables of their own.
type features struct {
	kv         *kv.Service
	timers     *timer.Service
	schedules  *cron.Service
	compaction *compaction.Service
	sizes      *sizelimit.Service
	jobs       *job.Service
	tasks      *task.Service
	flows      *flow.Service
	steps      *jobstep.Service
	clock      *clock.Monitor
	connectors *host.Host
	gate       *fairshare.Gate
	env        feature.Env
	// loops are woken by an invalidation of their name under the nil tenant, which earlier releases take for an unknown queue.
	loops   map[string]*feature.Loop
	running sync.WaitGroup
}

func (n *Node) featureEnv() feature.Env {
	return feature.Env{
		DB: n.db, Broker: n.broker, Keys: n.keys, Switches: (*maintenance)(n), Logger: n.logger, Registerer: n.registry,
		Tenants: n.config.Features.Tenants, Rate: cmp.Or(n.config.Features.Rate, 200_000), Audit: n.audit.Trail(),
	}
}

func (n *Node) startFeatures(ctx context.Context) (err error) {
	limits, env := n.config.Features, n.featureEnv()
	f := &features{kv: kv.New(env, cmp.Or(limits.KVKeys, 10_000_000)), timers: timer.New(env, cmp.Or(limits.Timers, 10_000_000))}
	f.env = env
	f.gate = n.newGate()
	f.jobs = job.New(env, f.timers)
	f.schedules = cron.New(env, f.timers, f.jobs, cmp.Or(limits.Schedules, 10_000))
	f.tasks = task.New(env, f.jobs, f.timers, f.schedules)
	f.flows = flow.New(env, f.jobs, f.timers)
	f.steps = jobstep.New(env, f.jobs, f.flows, jobstep.Quotas{
		SuspendedJobs: cmp.Or(limits.SuspendedJobs, 10_000_000), Signals: cmp.Or(limits.Signals, 10_000_000),
	})
	f.jobs.Timeline = f.steps.Timeline
	f.compaction = compaction.New(env)
	f.sizes = sizelimit.New(env)
	f.loops = map[string]*feature.Loop{
		"waggle:timers": f.timers.Loop, "waggle:schedules": f.schedules.Loop, "waggle:steps": f.steps.Loop,
	}
	for name, loop := range f.loops {
		if n.mesh != nil {
			loop.Announce = func() {
				n.mesh.SendInvalidation(mesh.Invalidation{TenantKnown: true, Queue: name, OptionsChanged: true})
			}
		}
	}
	f.connectors, err = host.New(ctx, env, n.reloads.file, n.config.MaxConnections == 0)
	f.clock = clock.New(env, f.schedules.Rewind, f.connectors.EndWaits)
	n.features.Store(f)
	n.parts.undo("features", func(context.Context) error {
		f.running.Wait()
		closeWithin(time.Second, f.connectors.Close)
		return nil
	})
	if err != nil {
		return err
	}

	flows := n.parts.start("flows", func(ctx context.Context) error {
		f.flows.Run(ctx)
		return nil
	})
	n.parts.undo("flows", flows.stop)

	steps := n.parts.start("steps", func(ctx context.Context) error {
		f.steps.Run(ctx)
		return nil
	})
	n.parts.undo("steps", steps.stop)

	readings := n.parts.start("clock readings", f.clock.Follow)
	n.parts.undo("clock readings", readings.stop)
	return nil
}

// expireJobs is a batch of the leader job that deletes what is kept of ended jobs and flows. Its last batch
// marks the orphaned tasks.
func (f *features) expireJobs(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, _ error) {
	type batch func(context.Context, *pg.Fenced) (int64, bool, error)
	batches := []batch{f.jobs.Expire, f.tasks.Expire, f.tasks.Registry.Expire, f.flows.Expire, f.steps.Expire}
	for _, expire := range batches {
		deleted, unfinished, err := expire(ctx, fenced)
		rows += deleted
		if err != nil {
			return rows, false, err
		}
		more = more || unfinished
	}
	if more {
		return rows, true, nil
	}

	orphans, err := f.tasks.Stats.MarkOrphans(ctx, fenced) // a job of its own would add to the idle load
	return rows + orphans, false, err
}

// wake handles an invalidation frame. f is nil during startup.
func (f *features) wake(item *mesh.Invalidation) {
	if f != nil && item.Tenant == uuid.Nil && f.loops[item.Queue] != nil {
		f.loops[item.Queue].Wake()
	}
}

// lead starts the leader's loops, and returns a channel that is closed when they have ended. They are fenced or need
// no fence, so the end of a term does not wait for that.
func (f *features) lead(ctx context.Context, fenced *pg.Fenced) <-chan struct{} {
	ended := make(chan struct{})
	f.running.Go(func() {
		var loops sync.WaitGroup
		loops.Go(func() { f.connectors.Lead(ctx) })
		loops.Go(func() { f.clock.Run(ctx) })
		loops.Go(func() { f.timers.Run(ctx) })
		loops.Go(func() { f.schedules.Run(ctx) })
		loops.Go(func() { f.sizes.Run(ctx, fenced) })
		loops.Go(func() { f.flows.Lead(ctx) })
		loops.Go(func() { f.steps.Lead(ctx) })
		loops.Wait()
		close(ended)
	})
	return ended
}
