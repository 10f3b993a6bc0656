package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
)

type timerCmd struct {
	List   timerListCmd   `cmd:"" help:"List the queues that have timers, or the timers of one. Create them with push --delay or --at."`
	Get    timerGetCmd    `cmd:"" help:"Show a timer and its payload."`
	Cancel timerCancelCmd `cmd:"" help:"Cancel a timer."`
	Retry  timerRetryCmd  `cmd:"" help:"Fire a dead timer again."`
	Switch timerSwitchCmd `cmd:"" help:"Switch scheduling or firing on or off across the cluster."`
}

type timerListCmd struct {
	Remote
	Queue string `arg:"" optional:"" help:"Queue name."`
	Dead  bool   `env:"-" help:"List only the queue's dead timers."`
	After string `env:"-" help:"Start after this timer key or queue."`
	Limit int    `env:"-" default:"100" help:"Maximum number of rows: up to 1000 timers or 100 queues."`
}

// Run implements the command.
func (c *timerListCmd) Run(ctx context.Context, s *Session) error {
	switch {
	case c.Queue == "" && c.Dead:
		return usageError("--dead needs a queue; `waggle timer list` shows which have dead timers")
	case c.Queue == "":
		read := func(cl *client.Client) (client.TimerQueues, error) {
			return cl.Admin().TimerQueues(ctx, c.After, c.Limit)
		}
		return request(&c.Remote, s, read, writeTimerQueues)
	}
	return request(&c.Remote, s, func(cl *client.Client) (client.Page[client.Timer], error) {
		list := cl.ListTimers
		if c.Dead {
			list = cl.ListDeadTimers
		}

		page, err := list(ctx, c.Queue, c.After, c.Limit)
		if err == nil && len(page.Rows) == 0 {
			noteMissing(s, exists.TimerQueue(ctx, cl, c.Queue))
		}
		return page, err
	}, writeTimers)
}

func writeTimerQueues(w io.Writer, queues client.TimerQueues) {
	count := func(n int64) string {
		if n == queues.MaxCount {
			return number(n) + "+"
		}
		return number(n)
	}
	pageTable(w, queues.Page, []string{"QUEUE", "TIMERS", "DEAD"}, func(q client.TimerQueue) []string {
		return []string{q.Queue, count(q.Timers), count(q.Dead)}
	})
}

func writeTimers(w io.Writer, page client.Page[client.Timer]) {
	pageTable(w, page, []string{"TIMER KEY", "DUE", "PARTITION", "STATE", "ERROR"}, func(t client.Timer) []string {
		state := "pending"
		if t.Dead {
			state = "dead"
		}
		return []string{t.TimerKey, show.Time(t.DeliverAt), show.OrDash(t.Partition), state, show.OrDash(t.LastError)}
	})
}

type timerTarget struct {
	Remote
	Queue    string `arg:"" help:"Queue name."`
	TimerKey string `arg:"" help:"Timer key."`
}

type timerGetCmd struct {
	Remote
	Queue    string `arg:"" help:"Queue name."`
	TimerKey string `arg:"" help:"Timer key."`
	rawOutput
}

type (
	timerCancelCmd timerTarget
	timerRetryCmd  timerTarget
)

func noTimer(queue, key string) error {
	return fmt.Errorf("queue %q has no timer %q; it may have fired", queue, key)
}

func findTimer(ctx context.Context, cl *client.Client, queue, key string) (*client.Timer, error) {
	t, err := cl.Timer(ctx, queue, key)
	if err == nil && t == nil {
		err = noTimer(queue, key)
	}
	return t, err
}

func applyTimer(ctx context.Context, cl *client.Client, op client.TimerOp) (client.TimerResult, error) {
	results, err := cl.Timers(ctx, op)
	if err != nil || !results[0].OK {
		return client.TimerResult{}, cmp.Or(err, noTimer(op.Queue, op.TimerKey))
	}
	return results[0], nil
}

func writeTimerResult(w io.Writer, r client.TimerResult) { printf(w, "%s %s\n", r.Status, r.TimerKey) }

// Run implements the command.
func (c *timerGetCmd) Run(ctx context.Context, s *Session) error {
	if c.Raw {
		return requestRaw(&c.Remote, s, func(cl *client.Client) (*client.Timer, error) {
			t, err := findTimer(ctx, cl, c.Queue, c.TimerKey)
			if err == nil && t.PayloadZstd {
				printf(s.Stderr, "waggle: the payload is compressed; pipe it through `zstd -d`\n")
			}
			return t, err
		})
	}
	return request(&c.Remote, s, func(cl *client.Client) (*client.Timer, error) {
		return findTimer(ctx, cl, c.Queue, c.TimerKey)
	}, func(w io.Writer, t *client.Timer) {
		if writeTimers(w, client.Page[client.Timer]{Rows: []client.Timer{*t}}); t.PayloadZstd {
			fmt.Fprintln(w, "the payload is compressed; --json prints it as base64")
		} else {
			fmt.Fprintf(w, "%s\n", t.Payload)
		}
	})
}

// Run implements the command.
func (c *timerCancelCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (client.TimerResult, error) {
		return applyTimer(ctx, cl, client.TimerCancel(c.Queue, c.TimerKey))
	}, writeTimerResult)
}

// Run implements the command.
func (c *timerRetryCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (client.TimerResult, error) {
		t, err := findTimer(ctx, cl, c.Queue, c.TimerKey)
		if err != nil || !t.Dead {
			return client.TimerResult{}, cmp.Or(err, fmt.Errorf("timer %q is not dead and will fire by itself", c.TimerKey))
		}
		return applyTimer(ctx, cl, t.Reschedule())
	}, writeTimerResult)
}

type timerSwitchCmd struct {
	Remote
	What  string `arg:"" enum:"scheduling,firing" help:"scheduling or firing."`
	State string `arg:"" enum:"on,off" help:"on or off."`
}

// Run implements the command.
func (c *timerSwitchCmd) Run(ctx context.Context, s *Session) error {
	features := map[string]client.Feature{"scheduling": client.FeatureTimerScheduling, "firing": client.FeatureTimerFiring}
	return c.switchFeature(ctx, s, features[c.What], "timer "+c.What, c.State)
}
