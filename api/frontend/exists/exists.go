// Package exists tells a mistyped name from an empty list, for the dashboard and the commands.
//
// The API's lists are empty in both cases. A caller that has received an empty one asks here about the names in its
// filters. Each function returns nil if the name exists or is empty, an [*Error] if it does not exist, and otherwise
// the error of the request.
package exists

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// taskSpan is how long brokers keep the figures of a task.
const taskSpan = 7 * 24 * time.Hour

// Error says that nothing has a name.
type Error struct {
	kind, name, advice string
}

// Error quotes the name, which shows its spaces. Backticks are left to mark commands.
func (e *Error) Error() string {
	name := strings.ReplaceAll(strconv.Quote(e.name), "`", `\x60`)
	return fmt.Sprintf("no such %s: %s; %s", e.kind, name, e.advice)
}

// orMissing replaces the API's refusal of an unknown name.
func orMissing(err error, missing *Error) error {
	if errors.Is(err, client.ErrNotFound) {
		return missing
	}
	return err
}

func noQueue(queue string) *Error { return &Error{"queue", queue, "`waggle queue list` has the names"} }

// Queue checks the name of a queue.
func Queue(ctx context.Context, c *client.Client, queue string) error {
	if queue == "" {
		return nil
	}
	_, err := c.Delivery(ctx, client.DeliveryQuery{Queue: queue, Brief: true})
	return orMissing(err, noQueue(queue))
}

// Partition checks a queue and one of its partitions. It accepts any partition without a queue.
func Partition(ctx context.Context, c *client.Client, queue, partition string) error {
	err := Queue(ctx, c, queue)
	if err != nil || queue == "" || partition == "" {
		return err
	}
	_, err = c.Delivery(ctx, client.DeliveryQuery{Queue: queue, Partition: partition})
	return orMissing(err, &Error{"partition", partition, "`waggle queue describe` has the names"})
}

// Group checks a queue and one of its groups. Without a queue, the group may be in any.
func Group(ctx context.Context, c *client.Client, queue, group string) error {
	if group == "" {
		return Queue(ctx, c, queue)
	}
	missing := &Error{"group", group, "`waggle group list` has the names"}

	if queue == "" {
		groups, err := c.Admin().Groups(ctx)
		if err == nil && !slices.ContainsFunc(groups, func(g client.GroupSummary) bool { return g.Name == group }) {
			return missing
		}
		return err
	}

	state, err := c.Delivery(ctx, client.DeliveryQuery{Queue: queue, Group: group, Brief: true})
	if err == nil && state.Subscription == nil {
		return missing
	}
	return orMissing(err, noQueue(queue))
}

// TimerQueue is Queue, but accepts a queue that its timers will create.
func TimerQueue(ctx context.Context, c *client.Client, queue string) error {
	timers, err := c.ListTimers(ctx, queue, "", 1)
	if err != nil || len(timers.Rows) > 0 {
		return err
	}
	return Queue(ctx, c, queue)
}

// AuditedQueue is Queue, but accepts a deleted queue that the audit trail mentions.
func AuditedQueue(ctx context.Context, c *client.Client, queue string) error {
	if queue == "" {
		return nil
	}
	entries, err := c.Audit(ctx, client.AuditQuery{Queue: queue, Limit: 1})
	if err != nil || len(entries.Rows) > 0 {
		return err
	}
	return Queue(ctx, c, queue)
}

// Namespace checks a namespace of the key-value store, which exists while it has a key.
func Namespace(ctx context.Context, c *client.Client, namespace string) error {
	keys, err := c.KVList(ctx, namespace, client.KVRange{Limit: 1})
	if err == nil && len(keys.Rows) == 0 && !keys.Truncated {
		return &Error{"namespace", namespace, "`waggle kv list` has those with keys"}
	}
	return err
}

// Task checks an app and one of its tasks. Both exist while the list of tasks or of jobs has them.
func Task(ctx context.Context, c *client.Client, app, task string) error {
	if app == "" && task == "" {
		return nil
	}

	list, err := c.Admin().Tasks(ctx, client.TaskQuery{App: app, Since: time.Now().Add(-taskSpan)})
	isSought := func(t client.TaskStatus) bool { return t.Task == task }
	missing := &Error{"task", task, "it has no worker and no recent job, and `waggle task list` has those that do"}
	switch {
	case errors.Is(err, client.ErrNotFound):
		missing = &Error{"app", app, "`waggle task list` has the names"}
	case errors.Is(err, client.ErrUnsupported): // the upgrade is not finalized
		return nil
	case err != nil:
		return err
	case task == "", list.Truncated, slices.ContainsFunc(list.Tasks, isSought):
		return nil
	}

	// The list of tasks lacks those whose jobs are all delayed or old.
	jobs, err := c.ListJobs(ctx, client.JobQuery{App: app, Task: task, Limit: 1})
	if err != nil || len(jobs.Rows) > 0 || jobs.Unreadable > 0 {
		return err
	}
	return missing
}

// QueueTask is Task for the app of a queue, or for all apps without a queue. It accepts any task in a queue of no app.
func QueueTask(ctx context.Context, c *client.Client, queue, task string) error {
	if task == "" {
		return nil
	}
	if queue == "" {
		return Task(ctx, c, "", task)
	}

	app, isOfApp := taskinfo.AppOf(queue)
	if !isOfApp {
		return nil
	}
	return Task(ctx, c, app, task)
}

// LetterGroup is Group for a filter of dead letters, which outlive their group.
func LetterGroup(ctx context.Context, cl *client.Client, queue, group string) error {
	missing := Group(ctx, cl, queue, group)
	if missing == nil {
		return nil
	}

	letters, err := cl.DeadLetters(ctx, client.DeadLetterQuery{Queue: queue, Group: group, Limit: 1})
	if err == nil && len(letters) > 0 {
		return nil
	}
	return missing
}
