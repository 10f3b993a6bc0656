// Package cron pushes messages on a schedule.
//
// The leader turns each due tick into a timer and advances the schedule in one transaction, under the schedule's row lock (tick.go).
// Timers fire once, so each tick gives one message. The schedule of a task skips ticks while its last job has not
// started (task_ticks.go). Without overlap, it puts them off until its jobs have ended (owed_ticks.go). It is paused
// while no live worker declares it (workers.go).
package cron

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/cron/store"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

const (
	// maxPayloadBytes is low because catching up copies the payload up to maxCatchUp times in one transaction.
	maxPayloadBytes = 64 << 10
	pollEvery       = 2 * time.Second
	runTimeout      = time.Minute
)

var (
	errNotFound = feature.Refuse(http.StatusNotFound, "schedule_not_found", "there is no such schedule; see `waggle schedule list`")
	errQuota    = feature.Refuse(http.StatusForbidden, "schedules_quota_exceeded", "the tenant has reached --max-schedules; delete schedules or raise the limit")
	errExists   = feature.Refuse(http.StatusConflict, "schedule_exists",
		"the schedule already exists; omit createOnly to replace it")
)

// errRaced repeats a Put that another one has overtaken, so that it sees the schedule which it replaces.
var errRaced = errors.New("the schedule was created concurrently")

// Schedule is a stored schedule.
type Schedule = store.Schedule

// Definition is what a client specifies.
type Definition struct {
	Name, Cron, Timezone, CatchUp string
	Paused                        bool
	Message                       broker.PushItem
	// CreateOnly refuses to replace a schedule.
	CreateOnly bool
	// KeepPause leaves a paused schedule paused, although Paused is false.
	KeepPause bool
}

// Service is one broker's access to schedules. It is safe for concurrent use.
type Service struct {
	Loop    *feature.Loop
	env     feature.Env
	gate    *feature.Gate
	timers  *timer.Service
	jobs    *job.Service
	ticks   prometheus.Counter
	skipped prometheus.Counter
	dropped prometheus.Counter
	started time.Time
}

// New returns a service that allows each tenant maxSchedules schedules.
func New(env feature.Env, timers *timer.Service, jobs *job.Service, maxSchedules int64) *Service {
	count := func(ctx context.Context, tenant uuid.UUID) (int64, error) { return store.Count(ctx, env.DB, tenant) }
	return &Service{
		Loop: feature.NewLoop("schedules", pollEvery, env.Logger), env: env, timers: timers, started: time.Now(), gate: feature.NewGate(env, maxSchedules, count),
		ticks: promauto.With(env.Registerer).NewCounter(prometheus.CounterOpts{Name: "waggle_schedule_ticks_total", Help: "Schedule ticks handed to timers."}),
		dropped: promauto.With(env.Registerer).NewCounter(prometheus.CounterOpts{
			Name: "waggle_schedule_ticks_dropped_total",
			Help: "Failed schedule ticks that were removed in favor of newer ones.",
		}),
		jobs: jobs,
		skipped: promauto.With(env.Registerer).NewCounter(prometheus.CounterOpts{
			Name: "waggle_schedule_ticks_skipped_total",
			Help: "Ticks of tasks that were skipped because the previous job had not started.",
		}),
	}
}

// Check returns the error with which Put would refuse the definition itself.
func (d *Definition) Check() error {
	_, err := d.check()
	return err
}

func (d *Definition) check() (expression, error) {
	e, err := parse(d.Cron, d.Timezone)
	if _, known := catchUpTicks[d.CatchUp]; !known {
		err = errors.New("catchUp must be last, all or none")
	}
	if err != nil {
		return e, feature.Refuse(http.StatusBadRequest, "schedules_bad_request", "%v", err)
	}
	if len(d.Message.Payload) > maxPayloadBytes {
		return e, feature.TooLarge("payload", maxPayloadBytes)
	}
	if len(d.Message.Metadata) > maxPayloadBytes {
		return e, feature.TooLarge("wire", maxPayloadBytes)
	}
	return e, nil
}

// Put creates or replaces a schedule. Replacing it with the same timing neither skips nor repeats a tick.
func (s *Service) Put(ctx context.Context, tenant uuid.UUID, producerSub string, d Definition) (*Schedule, error) {
	if err := grant.Require(ctx, grant.ToManage(d.Message.Queue)); err != nil {
		return nil, err
	}
	e, err := d.check()
	if err != nil {
		return nil, err
	}
	if err := s.gate.Allow(tenant, 1); err != nil {
		return nil, err
	}
	if err := s.timers.Check(ctx, tenant, &d.Message); err != nil && (err != timer.ErrDisabled || !d.Paused) {
		return nil, err
	}
	t, err := s.timers.Pack(tenant, producerSub, d.Message)
	if err != nil {
		return nil, err
	}
	schedule := &Schedule{
		Tenant: tenant, Name: d.Name, Cron: d.Cron, Timezone: d.Timezone, CatchUp: d.CatchUp,
		Queue: t.Queue, Partition: t.Partition, ProducerSub: t.ProducerSub, Content: t.Content, Size: t.Size, Sealed: t.Sealed,
	}
	err = s.store(ctx, schedule, e, &d)
	for errors.Is(err, errRaced) && ctx.Err() == nil {
		err = s.store(ctx, schedule, e, &d)
	}
	if err != nil {
		return nil, err
	}

	_ = s.describe(ctx, tenant, schedule) // an error would tell the client that the schedule was not stored
	return schedule, nil
}

func (s *Service) store(ctx context.Context, schedule *Schedule, e expression, d *Definition) error {
	room, err := s.gate.Room(ctx, schedule.Tenant, 1)
	if err != nil {
		return err
	}
	var created bool
	var audited audit.Pending
	err = s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) (err error) {
		if err := timer.RequireEncryption(ctx, tx.Tx(), timerOf(schedule, time.Time{})); err != nil {
			return err
		}

		old, err := store.Lock(ctx, tx.Tx(), schedule.Tenant, schedule.Name)
		if old != nil {
			err = grant.RequireStored(ctx, grant.ToManage(old.Queue))
		}
		if err != nil {
			return err
		}
		if err := s.inheritHold(ctx, tx, old, schedule, d); err != nil {
			return err
		}

		var from time.Time
		switch from, created, err = store.Put(ctx, tx.Tx(), schedule); {
		case err != nil:
			return err
		case created && room == 0:
			return errQuota
		case old == nil && !created:
			return errRaced
		case d.CreateOnly && !created:
			return errExists
		case d.Paused, d.KeepPause && old != nil && old.NextAt == nil:
			schedule.NextAt = nil
		case schedule.NextAt == nil, schedule.NextAt.After(from): // another release may have computed the stored tick
			schedule.NextAt = nextAttempt(e.resume(from, schedule.LastAt), schedule, from)
		}
		store.Advance(s.env.DB, tx, schedule)
		audited, err = audit.Insert(ctx, tx.Tx(), s.change(old, schedule, d.Message))
		return err
	})
	audited.End(err)

	if s.Loop.Expect(0); err == nil && created {
		s.gate.Add(schedule.Tenant, 1)
	}
	return err
}

// inheritHold keeps what a Put leaves of the locked schedule's hold. An explicit pause or resume replaces that of the
// broker, and a schedule that is resumed against its workers no longer follows them.
func (s *Service) inheritHold(ctx context.Context, tx *pg.BundleTx, old, schedule *Schedule, d *Definition) error {
	schedule.Hold = store.Hold{}
	if old == nil {
		return nil
	}
	if err := store.LoadFired(ctx, s.env.DB, tx.Tx(), []*Schedule{old}); err != nil {
		return err
	}

	switch {
	case d.Paused:
	case old.NextAt == nil && !d.KeepPause:
		if old.Hold.Reason != "" {
			store.Disown(tx, old)
		}
	case old.Cron == d.Cron && old.Timezone == d.Timezone:
		schedule.Hold = old.Hold
	default:
		schedule.Hold.Reason = old.Hold.Reason
	}
	return nil
}

// Get returns a schedule and its message.
func (s *Service) Get(ctx context.Context, tenant uuid.UUID, name string) (schedule *Schedule, message broker.PushItem, err error) {
	if err := s.gate.Allow(tenant, 1); err != nil {
		return nil, message, err
	}
	if schedule, err = store.Get(ctx, s.env.DB, tenant, name); schedule == nil {
		return nil, message, cmp.Or[error](err, errNotFound)
	}
	if err := grant.RequireStored(ctx, grant.ToInspect(schedule.Queue)); err != nil {
		return nil, message, err
	}
	if err := s.describe(ctx, tenant, schedule); err != nil {
		return nil, message, err
	}

	message, err = s.Message(schedule)
	return schedule, message, err
}

// Message decodes what a stored schedule sends. It checks no grant.
func (s *Service) Message(schedule *Schedule) (broker.PushItem, error) {
	return s.timers.Unpack(timerOf(schedule, time.Time{}))
}

// List returns up to limit schedules by name, without content.
func (s *Service) List(ctx context.Context, tenant uuid.UUID, after string, limit int) (schedules []*Schedule, truncated bool, err error) {
	if err := s.gate.Allow(tenant, 1); err != nil {
		return nil, false, err
	}
	schedules, err = store.List(ctx, s.env.DB, tenant, after, limit+1)
	if err != nil {
		return nil, false, err
	}

	page := schedules[:min(len(schedules), limit)]
	return page, len(schedules) > limit, s.describe(ctx, tenant, page...)
}

// Delete reports whether the schedule existed. A tick that has become a timer still fires, unless it has failed.
func (s *Service) Delete(ctx context.Context, tenant uuid.UUID, name string) (existed bool, err error) {
	if err := s.gate.Allow(tenant, 1); err != nil {
		return false, err
	}
	if existed, err = store.Delete(ctx, s.env.DB, tenant, name); existed {
		s.gate.Add(tenant, -1)
	}
	return existed, err
}

// RunNow schedules one extra message without delay, even if the schedule is paused.
func (s *Service) RunNow(ctx context.Context, tenant uuid.UUID, producerSub, name string) (*timer.Result, error) {
	_, message, err := s.Get(ctx, tenant, name)
	if err != nil {
		return nil, err
	}
	if err := grant.Require(ctx, grant.ToManage(message.Queue)); err != nil {
		return nil, err
	}
	message.TransactionID = timer.TickPrefix + name + ":run:" + uuid.NewString()

	// The commit goes on if the client leaves, and the audit trail needs its result.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runTimeout)
	defer cancel()
	ctx, work := audit.Begin(ctx, audit.Change{
		Tenant: tenant, Action: "schedule.run", Queue: message.Queue, Target: name,
	})
	defer func() { work.End(ctx, err) }()

	results, err := s.timers.Do(ctx, tenant, producerSub, []timer.Operation{{Key: message.TransactionID, Message: message}})
	if err != nil {
		return nil, err
	}
	audit.CountCommitted(ctx, "messages", 1)
	return &results[0], nil
}
