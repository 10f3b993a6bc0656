package why

import (
	"context"
	"fmt"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
)

// findWorkerFilters returns nothing for a group without a filter, or if the broker cannot tell.
func (f *Facts) findWorkerFilters(ctx context.Context, cl *client.Client) client.WorkerFilters {
	if !f.delivery.Settings.Filters() {
		return client.WorkerFilters{}
	}
	filters, _ := cl.Admin().WorkerFilters(ctx, f.asked.Group, f.asked.Queue) // the other reasons do not depend on it
	return filters
}

// filterConflict reports workers that disagree with each other or with their group. Workers without a filter accept
// one that an operator has set.
func (f *Facts) filterConflict() []Reason {
	stored, workers := f.filters.Stored, f.filters.Workers
	if len(workers) == 0 || len(workers) == 1 && (workers[0].IsZero() || workers[0].Equal(stored)) {
		return nil
	}

	var expected []string
	for _, w := range workers {
		expected = append(expected, fmt.Sprintf("worker %q expects %s", w.Worker, w.GroupFilter))
	}
	return []Reason{{
		Name: "filter_conflict",
		Text: fmt.Sprintf("filters conflict, so messages are skipped or reach the wrong handler: "+
			"%s applies %s to all its workers, and %s.",
			show.Group(f.delivery.Group), stored, strings.Join(expected, ", and ")),
		Remedy: "Use one group for each filter, or give all workers the same one and set it with " +
			"`waggle group configure`. " +
			"If a deploy is changing the filter, this ends 15 s after the last old worker stops.",
	}}
}
