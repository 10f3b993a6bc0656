package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"waggle/cli/internal/queuecopy"
)

// selectQueues begins the copy of each queue that has none yet. The first call refuses work that cannot move.
func (c *copyCmd) selectQueues(ctx context.Context) (err error) {
	if c.All {
		if c.Queue, err = c.listQueues(ctx); err != nil {
			return err
		}
	}

	added := map[string]*queuecopy.Queue{}
	for _, name := range c.Queue {
		if c.queues[name] == nil {
			added[name] = &queuecopy.Queue{
				From: c.source, To: c.target, Name: name,
				Progress: func(done, total int64) { c.bar.show(name, done, total) },
				Warn:     c.bar.notice,
			}
		}
	}
	if len(added) > 0 {
		if err := queuecopy.CheckGroupSupport(ctx, c.source, c.target, c.Queue); err != nil {
			return err
		}
	}

	isStart := c.queues == nil
	if isStart {
		c.queues = added
	}
	maps.Copy(c.queues, added)
	if !isStart || c.SkipStartCheck {
		return nil
	}

	err = errors.Join(c.checkOthers(ctx), c.eachQueue(ctx, (*queuecopy.Queue).Check), c.checkDeadLetters(ctx))
	if err != nil {
		return fmt.Errorf("nothing was copied: %w", err)
	}
	return nil
}

func (c *copyCmd) listQueues(ctx context.Context) (names []string, _ error) {
	listed, err := c.source.Queues(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the source's queues: %w", err)
	}
	for i := range listed {
		names = append(names, listed[i].Name)
	}
	return names, nil
}

// eachQueue returns the errors of all queues.
func (c *copyCmd) eachQueue(ctx context.Context, do func(*queuecopy.Queue, context.Context) error) error {
	var problems []error
	for _, name := range c.Queue {
		if err := do(c.queues[name], ctx); err != nil {
			problems = append(problems, fmt.Errorf("queue %q: %w", name, err))
		}
	}
	return errors.Join(problems...)
}

// checkOthers fails if --all would miss timers, because their queue does not exist yet.
func (c *copyCmd) checkOthers(ctx context.Context) error {
	for after := ""; c.All; {
		page, err := c.source.Admin().TimerQueues(ctx, after, 0)
		if queuecopy.LacksTimers(err) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the source's timers: %w", err)
		}

		for _, row := range page.Rows {
			if row.Timers > row.Dead && c.queues[row.Queue] == nil {
				return fmt.Errorf("queue %q has timers but did not exist at the source; "+
					"create it there with `waggle queue configure`, and copy again", row.Queue)
			}
		}
		if !page.Truncated {
			break
		}
		after = page.NextAfter
	}
	return nil
}

// handOver moves the timers, if nothing has changed at the source, and adds their numbers to the reports.
func (c *copyCmd) handOver(ctx context.Context, reports []queuecopy.Report) (err error) {
	if err := errors.Join(c.verify(ctx), c.checkDeadLetters(ctx)); err != nil {
		return err
	}

	for i := range reports {
		r := &reports[i]
		if r.Timers, err = c.queues[r.Queue].MoveTimers(ctx); err != nil {
			return fmt.Errorf("queue %q: %w", r.Queue, err)
		}
	}
	if slices.ContainsFunc(reports, func(r queuecopy.Report) bool { return r.Timers > 0 }) {
		return c.verify(ctx)
	}
	return nil
}

// verify fails if work has appeared or changed at the source since it was copied.
func (c *copyCmd) verify(ctx context.Context) error {
	if err := c.eachQueue(ctx, (*queuecopy.Queue).Verify); err != nil || !c.All {
		return err
	}
	if err := c.checkOthers(ctx); err != nil {
		return err
	}

	names, err := c.listQueues(ctx)
	for _, name := range names {
		if c.queues[name] == nil {
			return fmt.Errorf("queue %q was created at the source during the copy; "+
				"stop its producers and copy again", name)
		}
	}
	return err
}
