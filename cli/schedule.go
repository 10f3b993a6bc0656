package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"waggle/cli/internal/show"
	"waggle/client"
)

type scheduleCmd struct {
	Put    schedulePutCmd    `cmd:"" help:"Create or replace a schedule. A paused one stays paused."`
	List   scheduleListCmd   `cmd:"" help:"List the schedules."`
	Get    scheduleGetCmd    `cmd:"" help:"Show a schedule and its payload."`
	Run    scheduleRunCmd    `cmd:"" help:"Push a schedule's message now."`
	Pause  schedulePauseCmd  `cmd:"" help:"Stop a schedule's ticks."`
	Resume scheduleResumeCmd `cmd:"" help:"Continue a schedule with its next tick."`
	Delete scheduleDeleteCmd `cmd:"" help:"Delete a schedule."`
}

type schedulePutCmd struct {
	Remote
	Name      string `arg:"" help:"Schedule name."`
	Cron      string `env:"-" required:"" help:"Five fields such as '0 6 * * MON', or a descriptor such as @daily or '@every 30s'."`
	Queue     string `env:"-" required:"" help:"Queue that receives the messages."`
	Timezone  string `env:"-" default:"UTC" help:"IANA time zone, such as Europe/Berlin."`
	Payload   string `env:"-" default:"{}" help:"JSON payload."`
	Partition string `env:"-" help:"Partition that receives the messages."`
	Key       string `env:"-" help:"Message key."`
	CatchUp   string `env:"-" enum:"last,all,none" default:"last" help:"Which missed ticks fire after an outage: last, all or none."`
}

// Run implements the command.
func (c *schedulePutCmd) Run(ctx context.Context, s *Session) error {
	if err := checkJSONArgument("--payload", c.Payload); err != nil {
		return err
	}
	return request(&c.Remote, s, func(cl *client.Client) (client.Schedule, error) {
		return cl.DeclareSchedule(ctx, client.Schedule{
			Name: c.Name, Cron: c.Cron, Timezone: c.Timezone, CatchUp: c.CatchUp, Queue: c.Queue, Partition: c.Partition, Key: c.Key, Payload: json.RawMessage(c.Payload),
		})
	}, writeSchedule)
}

func writeSchedule(w io.Writer, s client.Schedule) {
	writeSchedules(w, []client.Schedule{s})
	fmt.Fprintf(w, "payload: %s\n", s.Payload)
}

func writeSchedules(w io.Writer, schedules []client.Schedule) {
	rows := [][]string{{"NAME", "CRON", "TIME ZONE", "QUEUE", "CATCH UP", "LAST", "NEXT", "FAILED", "ERROR"}}
	for _, s := range schedules {
		next := show.Time(s.NextAt)
		if s.Paused {
			next = "paused"
		}
		last := show.Time(s.LastAt)
		if s.LastManualAt.After(s.LastAt) {
			last = show.Time(s.LastManualAt) + " (manual)"
		}
		rows = append(rows, []string{
			s.Name, s.Cron, s.Timezone, s.Queue, s.CatchUp, last, next,
			number(s.FailedTicks), show.OrDash(s.LastError),
		})
	}
	table(w, rows)

	for _, s := range schedules {
		if s.PausedReason != "" {
			printf(w, "%s is paused because %s. It resumes when a worker declares it again.\n", s.Name, s.PausedReason)
		}
	}
}

type scheduleListCmd struct{ Remote }

// Run implements the command.
func (c *scheduleListCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) ([]client.Schedule, error) { return cl.Schedules(ctx) }, writeSchedules)
}

type scheduleTarget struct {
	Remote
	Name string `arg:"" help:"Schedule name."`
}

type (
	scheduleGetCmd    scheduleTarget
	scheduleRunCmd    scheduleTarget
	schedulePauseCmd  scheduleTarget
	scheduleResumeCmd scheduleTarget
	scheduleDeleteCmd scheduleTarget
)

// Run implements the command.
func (c *scheduleGetCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (client.Schedule, error) { return cl.Schedule(ctx, c.Name) }, writeSchedule)
}

// Run implements the command.
func (c *scheduleRunCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (client.TimerResult, error) { return cl.RunSchedule(ctx, c.Name) }, writeTimerResult)
}

// Run implements the command.
func (c *schedulePauseCmd) Run(ctx context.Context, s *Session) error {
	return (*scheduleTarget)(c).setPaused(ctx, s, true)
}

// Run implements the command.
func (c *scheduleResumeCmd) Run(ctx context.Context, s *Session) error {
	return (*scheduleTarget)(c).setPaused(ctx, s, false)
}

func (c *scheduleTarget) setPaused(ctx context.Context, s *Session, paused bool) error {
	return request(&c.Remote, s, func(cl *client.Client) (client.Schedule, error) {
		schedule, err := cl.Schedule(ctx, c.Name)
		if schedule.Paused = paused; err != nil {
			return schedule, err
		}
		return cl.PutSchedule(ctx, schedule)
	}, writeSchedule)
}

// Run implements the command.
func (c *scheduleDeleteCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (map[string]bool, error) {
		existed, err := cl.DeleteSchedule(ctx, c.Name)
		if err == nil && !existed {
			err = fmt.Errorf("there is no schedule %q; see `waggle schedule list`", c.Name)
		}
		return map[string]bool{"deleted": existed}, err
	}, func(w io.Writer, _ map[string]bool) { printf(w, "deleted %s\n", c.Name) })
}
