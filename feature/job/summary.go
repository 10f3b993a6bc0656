package job

import (
	"context"

	"waggle/feature"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
)

// This file has what package joblist needs to know of jobs.

// Env returns the parts of the broker that the service uses.
func (s *Service) Env() feature.Env { return s.env }

// Summary is the short form of a Status.
type Summary struct {
	// Standing has the final state that the history, a dead letter or a dropped range gives, instead of Settled.
	jobinfo.Standing
	// HasCopy says that the job was replayed, and continues at another place.
	HasCopy bool
}

// Summarize returns a Summary for each of some jobs of one group, which should be sorted by partition. It needs
// a context that is bound to the history in which the places were read.
func (s *Service) Summarize(ctx context.Context, jobs []jobinfo.Place) ([]Summary, error) {
	standings, err := s.env.Broker.InspectJobs(ctx, jobs)
	if err != nil {
		return nil, err
	}

	summaries := make([]Summary, len(jobs))
	var settled []jobinfo.Place
	var settledSummaries []*Summary
	for i, standing := range standings {
		summaries[i].Standing = standing
		if standing.State == jobinfo.Settled {
			settled = append(settled, jobs[i])
			settledSummaries = append(settledSummaries, &summaries[i])
		}
	}
	if len(settled) == 0 {
		return summaries, nil
	}

	endings, err := store.ReadEndings(ctx, s.env.DB, settled)
	for i, ending := range endings {
		settledSummaries[i].add(ending, s.env.Keys.ShowErrorStart(jobs[0].Queue, ending.Error))
	}
	return summaries, err
}

// add gives the history precedence, as a Status does: after a seek, a completed job can still have a dead letter.
func (s *Summary) add(ending store.Ending, letterError string) {
	s.Attempt, s.Reason = ending.Attempt, ending.Reason
	switch {
	case ending.State != "":
		s.State = ending.State
	case ending.HasLetter:
		s.State = jobinfo.DeadLettered
	case ending.Reason != "":
		s.State = jobinfo.Dropped
	}

	// A job that has failed again after a seek has both a copy and a dead letter.
	s.HasCopy = ending.HasCopy && !ending.HasLetter
	if s.State == jobinfo.DeadLettered {
		s.LastError = letterError
	}
}
