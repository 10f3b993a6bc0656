package alert

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/internal/domain/health"
	"waggle/internal/domain/retryqueue"
	"waggle/internal/feature/alert/store"
	clock "waggle/internal/feature/clock/store"
	"waggle/internal/storage/migration"
)

const (
	// maxListed bounds the groups or queues that one check lists.
	maxListed = 2000
	// One run reads up to letterPages pages of letterPage dead letters. A longer scan continues in the next run.
	letterPage, letterPages = 5000, 20
	// maxTimerCount is where the count of a queue's dead timers stops.
	maxTimerCount = 100
)

// carriesAlerts reports whether a queue is the alert queue or one of its retry queues. Their consumers get no alerts,
// because each such alert could cause the next.
func (s Settings) carriesAlerts(tenant uuid.UUID, queue string) bool {
	return tenant == broker.DefaultTenant && (queue == s.Queue || slices.Contains(retryqueue.Parents(queue), s.Queue))
}

func (j *Job) checkLag(ctx context.Context, settings Settings, _ *state) (map[string]*observation, error) {
	lags, groups, err := j.service.env.DB.MeasureLag(ctx, maxListed)
	if err != nil {
		return nil, err
	}

	seen := newObservation()
	for _, l := range lags {
		group := health.Group{Tenant: l.Tenant.String(), Queue: l.Queue, Name: l.Group}
		finding := health.Lag{Group: group, Messages: l.Records, Seconds: l.Seconds}.Check(health.MaxWait)
		if !settings.carriesAlerts(l.Tenant, l.Queue) {
			seen.add(tenantSubject(l.Tenant, l.Queue, l.Group), finding)
		}

		// The longest lag comes first, so the groups that were left out are healthy if the last one is.
		seen.partial = finding != nil && groups > len(lags)
	}
	return map[string]*observation{kindLag: seen}, nil
}

func (j *Job) checkDeadTimers(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	db := j.service.env.DB
	if !db.HasStep(migration.SourceKeys) {
		return nil, nil
	}
	counts, err := store.DeadTimers(ctx, db, maxListed, maxTimerCount)
	if err != nil {
		return nil, err
	}

	seen := newObservation()
	seen.partial = len(counts) == maxListed
	for _, c := range counts {
		dead := health.DeadTimers{Tenant: c.Tenant.String(), Queue: c.Queue, Count: c.Timers, MaxCount: maxTimerCount}
		seen.add(tenantSubject(c.Tenant, c.Queue), dead.Check())
	}
	return map[string]*observation{kindDeadTimers: seen}, nil
}

func (j *Job) checkClock(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	sample, err := clock.Read(ctx, j.service.env.DB)
	if err != nil {
		return nil, err
	}

	seen := newObservation()
	seen.add("database", health.ClockStep{Size: sample.Step.Size, Ago: sample.Now.Sub(sample.Step.At)}.Check())
	return map[string]*observation{kindClockStep: seen}, nil
}

// letterScan is a pass over all dead letters, which have no index by group. It may span several runs.
type letterScan struct {
	afterID int64
	groups  map[string]*letterCount // by subject
}

type letterCount struct {
	group   health.Group
	letters int64
}

// checkDeadLetters continues the scan, and returns an observation once it is complete.
func (j *Job) checkDeadLetters(ctx context.Context, settings Settings, s *state) (map[string]*observation, error) {
	scan := &j.letters
	if scan.groups == nil {
		scan.groups = map[string]*letterCount{}
	}

	for range letterPages {
		page, err := store.DeadLetters(ctx, j.service.env.DB, scan.afterID, j.letterPage)
		if err != nil {
			return nil, err
		}
		if scan.add(page, settings, s.Alerts[kindDeadLetters]) == int64(j.letterPage) {
			continue
		}

		seen := newObservation()
		for subject, count := range scan.groups {
			seen.add(subject, health.DeadLetters(&count.group, count.letters))
		}
		*scan = letterScan{}
		return map[string]*observation{kindDeadLetters: seen}, nil
	}
	return nil, nil
}

// add counts a page, and returns its number of dead letters. Beyond maxListed groups, it counts only those that have
// an alert, so that these can still be resolved.
func (l *letterScan) add(page []store.LetterCount, settings Settings, alerts map[string]*alert) (letters int64) {
	for _, c := range page {
		letters += c.Letters
		l.afterID = max(l.afterID, c.LastID)
		if c.Queue == nil || settings.carriesAlerts(*c.Tenant, *c.Queue) {
			continue
		}

		subject := tenantSubject(*c.Tenant, *c.Queue, c.Group)
		if count := l.groups[subject]; count != nil {
			count.letters += c.Letters
		} else if len(l.groups) < maxListed || alerts[subject] != nil {
			group := health.Group{Tenant: c.Tenant.String(), Queue: *c.Queue, Name: c.Group}
			l.groups[subject] = &letterCount{group: group, letters: c.Letters}
		}
	}
	return letters
}
