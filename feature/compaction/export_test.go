package compaction

import (
	"context"
	"time"

	"waggle/feature/compaction/store"
	"waggle/pg"
)

// UnpacedJob returns a job that never rests.
func (s *Service) UnpacedJob(fenced *pg.Fenced) *Job {
	job := s.Job(fenced)
	job.paced = false
	return job
}

// Round gives each index one step of each kind, and returns the number of changed rows.
func (j *Job) Round(ctx context.Context) (int64, error) {
	clear(j.failed)
	return j.NextRound(ctx)
}

// NextRound is Round within the same run: what has failed is skipped.
func (j *Job) NextRound(ctx context.Context) (int64, error) {
	for {
		complete, err := j.advance(ctx, time.Now().Add(time.Hour))
		if err != nil {
			return 0, err
		}
		if complete {
			changed, _ := j.finishRound()
			return changed, j.failure()
		}
	}
}

// AllowFullRounds makes the next round a full one, or else all rounds short.
func (j *Job) AllowFullRounds(allowed bool) {
	j.rounds.short = !allowed
	j.rounds.fullAt = time.Now().Add(time.Hour)
}

// SetTailLimits replaces the limits of Latest.
func (s *Service) SetTailLimits(limits store.TailLimits) { s.limits = limits }
