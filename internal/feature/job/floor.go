package job

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"waggle/fault"
	"waggle/internal/feature"
	"waggle/internal/feature/job/store"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// A build without tasks would complete a flow's job without recording its outcome, lose track of a delayed unique job
// or a replayed one, and ignore a task's retry limit. The first use of tasks or flows therefore raises the floor, and
// only `migrate down` lowers it again.

// recheckBrokers is how often the leader checks whether the older brokers have gone, while tasks are in use.
const recheckBrokers = 10 * time.Second

// RequireTasks locks out the builds without tasks. It fails, and changes nothing, while one of them is live. One that
// registers at this moment is fenced at its next write.
func (s *Service) RequireTasks(ctx context.Context) error {
	if err := s.env.DB.RequireStep(ctx, migration.Tasks); err != nil {
		return err
	}

	// The floor is read each time, because a restore or a rollback can lower it.
	raised, err := store.FloorRaised(ctx, s.env.DB)
	if err != nil || raised {
		return err
	}

	older, err := s.findOlderBroker(ctx)
	if err != nil {
		return err
	}
	if older != nil {
		const format = "tasks and flows need 0.6.0 on every broker: upgrade %s, which runs %s"
		detail := fmt.Sprintf(format, older.Name, older.Build.Version)
		return fault.Cause{Reason: fault.MigrationRequired, Detail: detail}
	}
	return s.raiseFloor(ctx)
}

// ProtectTasks raises the floor of a database whose tasks or flows were begun by release 0.6.0, which did not.
//
// Unfinished flows and unique jobs lock out even the older brokers that are live. For a declared app alone it waits
// until those have gone, so that a rolling upgrade does not stop them all at once. It reports whether it waits.
func (s *Service) ProtectTasks(ctx context.Context) (waits bool, _ error) {
	if !s.env.DB.HasStep(migration.Tasks) {
		return false, nil
	}

	exposed, err := store.FindExposure(ctx, s.env.DB.General())
	if err != nil || !exposed.Any() {
		return false, err
	}

	if !exposed.Work {
		older, err := s.findOlderBroker(ctx)
		if err != nil || older != nil {
			return true, err
		}
	}
	return false, s.raiseFloor(ctx)
}

// Lead calls ProtectTasks until the context ends. Several brokers may run it at once.
func (s *Service) Lead(ctx context.Context) {
	feature.NewLoop("task floor", time.Hour, s.env.Logger).Run(ctx, func(ctx context.Context) (time.Duration, error) {
		waits, err := s.ProtectTasks(ctx)
		if waits {
			return recheckBrokers, err
		}
		return time.Hour, err
	})
}

// findOlderBroker returns a live broker without tasks, or nil.
func (s *Service) findOlderBroker(ctx context.Context) (*pg.Broker, error) {
	live, err := s.env.DB.LiveBrokers(ctx)
	if err != nil {
		return nil, err
	}

	for i := range live {
		if live[i].Build.Knows < migration.Tasks {
			return &live[i], nil
		}
	}
	return nil, nil
}

func (s *Service) raiseFloor(ctx context.Context) error {
	if err := store.RaiseFloor(ctx, s.env.DB); err != nil {
		return err
	}

	s.env.Logger.Info("minimum compatible version raised, because tasks or flows are in use",
		zap.Int("step", migration.Tasks))
	return nil
}
