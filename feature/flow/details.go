package flow

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// A flow's rows say only that a job has not ended. This file asks the groups where such jobs stand.

// summaryBatch bounds the jobs that one round of a group inspects.
const summaryBatch = 1000

// Describe is Status that also counts the unfinished jobs of each stage by their state.
func (s *Service) Describe(ctx context.Context, tenant uuid.UUID, id string, wait job.Wait) (*client.Flow, error) {
	return s.status(ctx, tenant, id, wait, true)
}

// addUnfinished sets FlowStage.Unfinished. The context must be bound to a history.
func (s *Service) addUnfinished(ctx context.Context, flow *store.Flow, status *client.Flow) error {
	selection := store.Selection{Flow: flow.Ref, End: status.Jobs, Limit: status.Jobs, States: store.RunningStates}
	rows, err := store.ListJobs(ctx, s.env.DB, selection)
	if err != nil {
		return err
	}
	summaries := s.summarize(ctx, rows)

	type kind struct {
		stage int
		client.FlowCount
	}
	indexes := map[kind]int{}
	for _, row := range rows {
		state := cmp.Or(client.JobState(summaries[row.Position].State), client.JobRunning)
		count := client.FlowCount{Task: row.Task, Queue: row.Queue, Group: row.GroupName, State: state}
		stage := &status.Stages[row.Stage]

		index, found := indexes[kind{row.Stage, count}]
		if !found {
			index = len(stage.Unfinished)
			indexes[kind{row.Stage, count}] = index
			stage.Unfinished = append(stage.Unfinished, count)
		}
		stage.Unfinished[index].Jobs++
	}
	return nil
}

// addStates gives the running jobs of a page their state in their group. rows are those that the page was made from.
func (s *Service) addStates(ctx context.Context, rows []*store.Listed, page []client.FlowJob) {
	summaries := s.summarize(ctx, rows[:len(page)])
	for i := range page {
		described := &page[i]
		if summary := summaries[described.Position]; summary.State != "" {
			described.State = client.JobState(summary.State)
			described.DueAt = summary.Due.UTC()
			described.Error = summary.LastError
		}
	}
}

// summarize returns where the running ones of some jobs stand, by position. It leaves out those whose group does not
// respond within explainTimeout, or is gone.
func (s *Service) summarize(ctx context.Context, rows []*store.Listed) map[int]job.Summary {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()

	byGroup := map[int64][]*store.Listed{}
	for _, row := range rows {
		isRunning := slices.Contains(store.RunningStates, string(row.State))
		if isRunning && row.QueueID != 0 && pg.TracksMessages(row.Group) {
			byGroup[row.Group] = append(byGroup[row.Group], row)
		}
	}

	summaries := map[int]job.Summary{}
	for _, ofGroup := range byGroup {
		slices.SortStableFunc(ofGroup, func(a, b *store.Listed) int { return cmp.Compare(a.Partition, b.Partition) })
		for batch := range slices.Chunk(ofGroup, summaryBatch) {
			maps.Copy(summaries, s.summarizeBatch(ctx, batch))
		}
	}
	return summaries
}

// summarizeBatch returns nothing if the jobs' group cannot be asked.
func (s *Service) summarizeBatch(ctx context.Context, batch []*store.Listed) map[int]job.Summary {
	places := make([]jobinfo.Place, len(batch))
	for i, row := range batch {
		places[i] = row.Place()
	}
	found, err := s.jobs.Summarize(ctx, places)
	if err != nil {
		return nil
	}

	summaries := make(map[int]job.Summary, len(batch))
	for i, row := range batch {
		summaries[row.Position] = found[i]
	}
	return summaries
}
