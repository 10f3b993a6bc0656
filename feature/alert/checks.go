package alert

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/alert/store"
	clock "waggle/feature/clock/store"
	"waggle/internal/domain/health"
	"waggle/internal/domain/retryqueue"
	"waggle/pg"
)

const (
	// maxListed bounds the groups or queues that one check lists.
	maxListed = 2000
	// One run reads up to letterPages pages of letterPage dead letters. A longer scan continues in the next run.
	letterPage, letterPages = 5000, 20
	// While a scan can only confirm or resolve alerts, its pages are calmShrink times smaller, and a run ends after
	// calmGroups counts.
	calmShrink, calmGroups = 5, 1000
	// maxTimerCount is where the count of a queue's dead timers stops.
	maxTimerCount = 100
)

// carriesAlerts reports whether a queue is the alert queue or one of its retry queues. Their consumers get no alerts,
// because each such alert could cause the next.
func (s Settings) carriesAlerts(tenant uuid.UUID, queue string) bool {
	return tenant == broker.DefaultTenant && (queue == s.Queue || slices.Contains(retryqueue.Parents(queue), s.Queue))
}

func (j *Job) checkLag(ctx context.Context, settings Settings, _ *state) (map[string]*observation, error) {
	queues, err := j.lagging.scope(ctx, j.service.env.DB, groupPage)
	if err != nil {
		return nil, err
	}
	lags, groups, err := j.service.env.DB.MeasureLag(ctx, queues, maxListed)
	if err != nil {
		return nil, err
	}

	due, err := store.DueLag(ctx, j.service.env.DB, lags, health.MaxWait)
	if err != nil {
		return nil, err
	}

	seen := newObservation()
	var suspects []pg.QueueName
	for i, l := range lags {
		if l.Records > 0 {
			suspects = append(suspects, pg.QueueName{Tenant: l.Tenant, Name: l.Queue})
		}

		group := health.Group{Tenant: l.Tenant.String(), Queue: l.Queue, Name: l.Group}
		finding := health.Lag{Group: group, Messages: l.Records, Seconds: due[i]}.Check(health.MaxWait)
		if !settings.carriesAlerts(l.Tenant, l.Queue) {
			seen.add(tenantSubject(l.Tenant, l.Queue, l.Group), finding)
		}

		// The longest lag comes first, so the groups that were left out are healthy if the last one has little.
		seen.partial = l.Records > 0 && l.Seconds >= health.MaxWait.Seconds() && groups > len(lags)
	}
	j.lagging.finish(suspects)
	return map[string]*observation{kindLag: seen}, nil
}

func (j *Job) checkDeadTimers(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	db := j.service.env.DB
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
	// calm says that every group with a dead letter up to newestID has a firing alert, if it can have one.
	calm     bool
	newestID int64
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

	size, err := j.paceLetters(ctx, settings, s.Alerts[kindDeadLetters])
	if err != nil {
		return nil, err
	}
	groups := 0
	for range letterPages {
		if scan.calm && groups >= calmGroups {
			break
		}
		page, err := store.DeadLetters(ctx, j.service.env.DB, scan.afterID, size)
		if err != nil {
			return nil, err
		}
		groups += len(page)
		if scan.add(page, settings, s.Alerts[kindDeadLetters]) == int64(size) {
			continue
		}

		seen := newObservation()
		for subject, count := range scan.groups {
			seen.add(subject, health.DeadLetters(&count.group, count.letters))
		}
		*scan = letterScan{calm: true, newestID: scan.afterID}
		return map[string]*observation{kindDeadLetters: seen}, nil
	}
	return nil, nil
}

// paceLetters returns the size of the pages in this run. The scan hurries only if an alert may be about to fire.
func (j *Job) paceLetters(ctx context.Context, settings Settings, alerts map[string]*alert) (int, error) {
	scan := &j.letters
	for _, a := range alerts {
		scan.calm = scan.calm && a.Firing
	}
	if !scan.calm {
		return j.letterPage, nil
	}

	page, err := store.DeadLetters(ctx, j.service.env.DB, scan.newestID, j.letterPage)
	if err != nil {
		return 0, err
	}
	recent := letterScan{afterID: scan.newestID, groups: map[string]*letterCount{}}
	scan.calm = recent.add(page, settings, alerts) < int64(j.letterPage)
	scan.newestID = recent.afterID
	for subject := range recent.groups {
		scan.calm = scan.calm && alerts[subject] != nil
	}

	if scan.calm {
		return max(j.letterPage/calmShrink, 1), nil
	}
	return j.letterPage, nil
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
