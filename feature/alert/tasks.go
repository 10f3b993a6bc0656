package alert

import (
	"context"
	"fmt"

	"github.com/google/uuid"
)

// checkTaskWorkers finds the tasks that have queued jobs and no worker.
func (j *Job) checkTaskWorkers(ctx context.Context, _ Settings, _ *state) (map[string]*observation, error) {
	tasks, more, err := j.service.config.TasksWithoutWorker(ctx, maxListed)
	if err != nil {
		return nil, err
	}

	seen := newObservation()
	seen.partial = more
	for _, task := range tasks {
		tenant, err := uuid.Parse(task.Tenant)
		if err != nil {
			return nil, fmt.Errorf("read tenant: %w", err)
		}
		seen.add(tenantSubject(tenant, task.App, task.Task), task.Check())
	}
	return map[string]*observation{kindNoWorker: seen}, nil
}
