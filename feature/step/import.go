package step

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature"
	"waggle/feature/job"
	jobstore "waggle/feature/job/store"
	"waggle/feature/step/store"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// This file has the target's side of `waggle copy`. Its caller checks the input and the manage grant for the queue, and
// bounds the time. Each import can be repeated, and changes no outcome that a job has reached here.

// ImportSteps adds steps and waits, and ends the waits that have ended at the source. It wakes the jobs that change.
func (s *Service) ImportSteps(ctx context.Context, tenant uuid.UUID, queue string, jobs []copyinfo.JobSteps) error {
	ctx = pg.OneHistory(ctx)
	if err := s.admitWorker(ctx, tenant, slices.ContainsFunc(jobs, copyinfo.JobSteps.NeedsWorkflows)); err != nil {
		return err
	}
	scope, err := jobstore.FindScope(ctx, s.env.DB, tenant, queue, taskinfo.Group, "")
	if err != nil {
		return err
	}
	partitions, err := s.findPartitions(ctx, scope.Queue, jobs)
	if err != nil {
		return err
	}

	if slices.ContainsFunc(jobs, copyinfo.JobSteps.HasUndos) {
		if err := store.RequireUndos(ctx, s.env.DB, scope.Queue); err != nil {
			return err
		}
	}

	app, _ := taskinfo.AppOf(queue)
	seals := s.seals(scope.Options)
	var rows store.Imported
	for _, copied := range jobs {
		of := owner{app: store.App{Tenant: tenant, Name: app}, queue: scope.Queue, job: copied.Key}
		values := make([]store.Value, len(copied.Steps))
		for i := range copied.Steps {
			step := &copied.Steps[i]
			cipher := s.cipher(of, step.Kind, cmp.Or(step.Signal, step.Name))
			values[i], err = encode(step.Text, seals || step.Encrypted, cipher)
			if err != nil {
				return err
			}
		}
		rows.Add(copied, partitions[copied.Partition], values)
	}

	var changed []uuid.UUID
	return s.wake(ctx, waking{
		tenant: tenant, queues: []string{queue},
		find:  func(batch *pgx.Batch) { store.ImportSteps(batch, scope.Queue, &rows, &changed) },
		found: func(*pg.BundleTx) map[int64][]uuid.UUID { return map[int64][]uuid.UUID{scope.Queue: changed} },
	})
}

// ForgetUndos keeps the suspended and woken jobs at some offsets of a partition from being undone.
func (s *Service) ForgetUndos(ctx context.Context, in job.Name, offsets []int64) error {
	ctx = pg.OneHistory(ctx)
	if err := s.admit(ctx, in.Tenant); err != nil {
		return err
	}
	scope, err := jobstore.FindScope(ctx, s.env.DB, in.Tenant, in.Queue, taskinfo.Group, "")
	if err != nil {
		return err
	}
	partitions, err := s.findPartitions(ctx, scope.Queue, []copyinfo.JobSteps{{Partition: in.Partition}})
	if err != nil {
		return err
	}

	return s.wake(ctx, waking{
		tenant: in.Tenant, queues: []string{in.Queue},
		find:  func(batch *pgx.Batch) { store.ForgetUndos(batch, scope.Queue, partitions[in.Partition], offsets) },
		found: func(*pg.BundleTx) map[int64][]uuid.UUID { return nil },
	})
}

// findPartitions returns the row IDs of the jobs' partitions by name.
func (s *Service) findPartitions(ctx context.Context, queue int64, jobs []copyinfo.JobSteps) (map[string]int64, error) {
	ids := map[string]int64{}
	var names []pg.PartitionName
	for _, copied := range jobs {
		if _, isNamed := ids[copied.Partition]; !isNamed {
			ids[copied.Partition] = 0
			names = append(names, pg.PartitionName{Queue: queue, Name: copied.Partition})
		}
	}

	found, err := s.env.DB.FindPartitions(ctx, names)
	if err != nil {
		return nil, err
	}
	if len(found) < len(names) {
		return nil, job.ErrNoMessage
	}
	for _, partition := range found {
		ids[partition.Name] = partition.ID
	}
	return ids, nil
}

// ImportSignals stores the signals that the app lacks, with their times. Their waits end shortly afterwards. It needs
// the manage grant for all queues of the app.
func (s *Service) ImportSignals(ctx context.Context, tenant uuid.UUID, name string, signals []copyinfo.Signal) error {
	ctx = pg.OneHistory(ctx)
	if err := requireForApp(ctx, name, grant.ToManage); err != nil {
		return err
	}
	if err := s.admit(ctx, tenant); err != nil {
		return err
	}
	room, err := s.signals.Room(ctx, tenant, len(signals))
	if err != nil {
		return err
	}

	app := store.App{Tenant: tenant, Name: name}
	var added int64
	err = s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		values, err := s.encodeCopiedSignals(ctx, tx.Tx(), app, signals)
		if err != nil {
			return err
		}

		var outdated string
		added, outdated, err = store.ImportSignals(ctx, tx.Tx(), app, signals, values)
		if outdated != "" {
			return errOlderSignal(name, outdated)
		}
		if added > room {
			return errSignalQuota
		}
		return err
	})
	if err != nil {
		return err
	}

	s.signals.Add(tenant, added)
	for _, signal := range signals {
		s.signalLanes.add(app, signal.Name, signalProgress{})
	}
	return nil
}

func errOlderSignal(app, name string) error {
	return feature.Refuse(http.StatusConflict, "signal_differs",
		"the target has an older value of the signal %q of app %s; "+
			"remove the wrong one with `waggle signal APP NAME --forget`, and copy again", name, app)
}

func (s *Service) encodeCopiedSignals(
	ctx context.Context, tx pg.Tx, app store.App, signals []copyinfo.Signal,
) ([]store.Value, error) {
	options, err := store.ReadOptions(ctx, tx, app.Tenant, queuesOf(app.Name))
	if err != nil {
		return nil, err
	}

	seals := slices.ContainsFunc(options, s.seals)
	values := make([]store.Value, len(signals))
	for i, signal := range signals {
		cipher := s.cipher(owner{app: app}, stepinfo.KindSignal, signal.Name)
		if values[i], err = encode(signal.Text, seals || signal.Encrypted, cipher); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// ImportJobs has the name's group adopt jobs of its partition, and suspends those that name a wait. One whose wait is
// over or missing is woken instead, so the steps must have been imported.
func (s *Service) ImportJobs(ctx context.Context, adopter *job.Service, in job.Name, jobs []copyinfo.Job) error {
	adoptions := make([]leasework.Adoption, len(jobs))
	remaining := make([]*time.Duration, len(jobs))
	for i, copied := range jobs {
		adoptions[i].Job = copied
		if copied.Wait == "" {
			continue
		}
		adoptions[i].Suspend = func(tx *pg.BundleTx, held *leasework.Held) error {
			store.QueueSuspend(tx, held, copied.Key, []string{copied.Wait}, &remaining[i])
			return nil
		}
	}

	if slices.ContainsFunc(jobs, func(copied copyinfo.Job) bool { return copied.Wait != "" }) {
		if err := s.admitSuspensions(ctx, in.Tenant); err != nil {
			return err
		}
	}
	if err := adopter.Adopt(ctx, in, adoptions); err != nil {
		return err
	}

	for _, wait := range remaining {
		if wait != nil {
			s.suspended.Add(in.Tenant, 1)
			s.Loop.Expect(*wait)
		}
	}
	return nil
}

// admitSuspensions lets the last request exceed the quota, because it may repeat jobs that are suspended already.
func (s *Service) admitSuspensions(ctx context.Context, tenant uuid.UUID) error {
	if err := s.admit(ctx, tenant); err != nil {
		return err
	}
	room, err := s.suspended.Room(ctx, tenant, 1)
	if err == nil && room == 0 {
		return errSuspendedQuota
	}
	return err
}
