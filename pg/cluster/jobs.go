package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/pg"
)

// JobState is what the database remembers of one of the leader's jobs.
type JobState struct {
	Name    string
	Enabled bool
	NextDue time.Time
	// The times are nil for what has not happened yet.
	LastStart   *time.Time
	LastSuccess *time.Time
	LastFailure *time.Time
	// LastError is that of the last run, empty after a success.
	LastError string
	LastRows  int64
	RowsDone  int64
	// MinBuild is the lowest system step that a broker has to know to run the job.
	MinBuild int
}

// ErrNoJob says that no leader has ever had a job of that name.
var ErrNoJob = errors.New("no such job")

// ListJobs returns every job that a leader has ever had, by name.
func ListJobs(ctx context.Context, db *pg.DB) ([]JobState, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[JobState], sql("job_list"))
}

// SwitchJob switches a job on or off, whoever leads.
func SwitchJob(ctx context.Context, db *pg.DB, name string, on bool) error {
	err := db.Write(ctx, func(tx pg.Tx) error {
		var was bool
		err := tx.QueryRow(ctx, sql("job_switch"), name, on).Scan(&was)
		if errors.Is(err, pgx.ErrNoRows) {
			return ErrNoJob
		}
		audit.Stage(tx, pg.SwitchChange("leader.switch-job", name, was, on))
		return err
	})
	if err != nil {
		return fmt.Errorf("enable or disable job: %w", err)
	}
	return nil
}

// HurryJob makes a job due at once, and says whether it is switched on.
func HurryJob(ctx context.Context, db *pg.DB, name string) (on bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		err := tx.QueryRow(ctx, sql("job_hurry"), name).Scan(&on)
		if errors.Is(err, pgx.ErrNoRows) {
			return ErrNoJob
		}
		return err
	})
	if err != nil {
		return false, fmt.Errorf("trigger job: %w", err)
	}
	return on, nil
}

// ExamineJobs is ListJobs for an examination.
func ExamineJobs(ctx context.Context, e *pg.Examination) ([]JobState, error) {
	return pg.Collect(ctx, e.Queries(), pgx.RowToStructByPos[JobState], sql("job_list"))
}
