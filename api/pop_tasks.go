package api

import (
	"cmp"
	"errors"
	"fmt"

	"waggle/broker"
	"waggle/internal/domain/taskinfo"
)

// readTasks sets the tasks of a pop from its parameters tasks and taskDigests. Its errors are texts for the client.
func readTasks(request *broker.PopRequest, names []string, digests *string) error {
	if len(names) == 0 && digests == nil {
		return nil
	}

	field := "tasks"
	if digests != nil {
		field = "taskDigests"
	}
	_, isOfApp := taskinfo.AppOf(request.Queue)
	leasesMessages := cmp.Or(request.Delivery, broker.PerPartition) != broker.PerPartition
	switch {
	case len(names) > 0 && digests != nil:
		return errors.New("tasks and taskDigests are both set; send only one of them")
	case !isOfApp || request.Pinned || request.Group != taskinfo.Group || !leasesMessages:
		const format = "%s needs a pop of a whole queue APP.high, APP.normal or APP.low, " +
			"with consumerGroup=tasks and delivery=key"
		return fmt.Errorf(format, field)
	case len(names) > taskinfo.MaxTasks:
		return fmt.Errorf("tasks must name at most %d tasks", taskinfo.MaxTasks)
	}

	if digests != nil {
		set, err := taskinfo.ParseSet(*digests)
		if err != nil {
			return fmt.Errorf("taskDigests %w", err)
		}
		request.Tasks = string(set)
		return nil
	}

	for _, name := range names {
		if err := taskinfo.CheckName(field, name); err != nil {
			return fmt.Errorf("%w; repeat the parameter for each task", err)
		}
	}
	request.Tasks = string(taskinfo.SetOf(names...))
	return nil
}
