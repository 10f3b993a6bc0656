package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"waggle/client"
)

type ephemeralCmd struct {
	Push      ephemeralPushCmd      `cmd:"" help:"Push JSON values."`
	Pop       ephemeralPopCmd       `cmd:"" help:"Consume and acknowledge messages, and print them as JSON lines."`
	List      ephemeralListCmd      `cmd:"" help:"List the ephemeral queues."`
	Configure ephemeralConfigureCmd `cmd:"" help:"Replace a queue's options."`
	Reset     ephemeralResetCmd     `cmd:"" help:"Drop a queue's messages."`
	Delete    ephemeralDeleteCmd    `cmd:"" help:"Drop a queue's messages and options."`
	Switch    ephemeralSwitchCmd    `cmd:"" help:"Switch ephemeral queues on or off across the cluster."`
}

func writeOutcome[T int | int64 | string](w io.Writer, outcome map[string]T) {
	for verb, value := range outcome {
		printf(w, "%s %v\n", verb, value)
	}
}

type ephemeralPushCmd struct {
	Remote
	Queue     string   `arg:"" help:"Queue name."`
	Payload   []string `arg:"" sep:"none" help:"JSON values."`
	Partition string   `env:"-" help:"Partition name."`
}

// Run implements the command.
func (c *ephemeralPushCmd) Run(ctx context.Context, s *Session) error {
	var payloads []json.RawMessage
	for i, text := range c.Payload {
		if err := checkJSONArgument(fmt.Sprint("payload ", i+1), text); err != nil {
			return err
		}
		payloads = append(payloads, json.RawMessage(text))
	}
	return request(&c.Remote, s, func(cl *client.Client) (map[string]int, error) {
		return map[string]int{"pushed": len(payloads)}, cl.Ephemeral(c.Queue).Push(ctx, c.Partition, payloads...)
	}, writeOutcome)
}

type ephemeralPopCmd struct {
	Remote
	Queue     string        `arg:"" help:"Queue name."`
	Partition string        `env:"-" help:"Consume only this partition."`
	Group     string        `env:"-" help:"Consumer group."`
	Limit     int           `env:"-" default:"100" help:"Maximum number of messages."`
	Wait      time.Duration `env:"-" help:"How long to wait for a message."`
}

// Run implements the command.
func (c *ephemeralPopCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) ([]client.EphemeralMessage, error) {
		return cl.Ephemeral(c.Queue).Pop(ctx, client.EphemeralPop{Partition: c.Partition, Group: c.Group, Batch: c.Limit, Wait: c.Wait, AutoAck: true})
	}, func(w io.Writer, messages []client.EphemeralMessage) {
		for _, m := range messages {
			_ = writeJSON(w, m, "") // print reports write errors
		}
	})
}

type ephemeralListCmd struct{ Remote }

// Run implements the command.
func (c *ephemeralListCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) ([]client.EphemeralSummary, error) {
		return cl.Admin().EphemeralQueues(ctx)
	}, func(w io.Writer, queues []client.EphemeralSummary) {
		rows := [][]string{{"QUEUE", "TIER", "DEPTH", "BYTES", "PARTITIONS", "GROUPS", "DROPPED"}}
		for _, q := range queues {
			dropped := q.Drops["bounds"] + q.Drops["ttl"] + q.Drops["retry"]
			rows = append(rows, []string{q.Queue, q.Tier, number(q.Depth), number(q.Bytes), number(q.Partitions), number(q.Groups), number(dropped)})
		}
		table(w, rows)
	})
}

type ephemeralConfigureCmd struct {
	Remote
	Queue      string        `arg:"" help:"Queue name."`
	MaxBytes   int64         `env:"-" default:"16777216" help:"Maximum payload bytes on each broker."`
	MaxLength  int64         `env:"-" default:"10000" help:"Maximum number of messages on each broker."`
	Policy     string        `env:"-" default:"reject" enum:"reject,dropOldest" help:"What a full queue does: reject or dropOldest."`
	TTL        time.Duration `env:"-" help:"Time after which a message is dropped. Default: never."`
	Lease      time.Duration `env:"-" default:"30s" help:"Time after which an unacknowledged message is redelivered."`
	RetryLimit int           `env:"-" default:"5" help:"Maximum number of deliveries of a message."`
}

// Run implements the command.
func (c *ephemeralConfigureCmd) Run(ctx context.Context, s *Session) error {
	if c.TTL%time.Second != 0 || c.Lease%time.Second != 0 || min(c.MaxBytes, c.MaxLength, int64(c.RetryLimit), int64(c.Lease)) < 1 {
		return usageError("--ttl and --lease must be whole seconds, and the limits at least 1")
	}
	return request(&c.Remote, s, func(cl *client.Client) (map[string]string, error) {
		return map[string]string{"configured": c.Queue}, cl.Ephemeral(c.Queue).Configure(ctx, client.EphemeralOptions{
			MaxBytes: c.MaxBytes, MaxLength: c.MaxLength, Policy: c.Policy, TTLSeconds: int64(c.TTL.Seconds()), LeaseSeconds: int64(c.Lease.Seconds()), RetryLimit: c.RetryLimit,
		})
	}, writeOutcome)
}

type ephemeralResetCmd struct {
	Remote
	Confirmation
	Queue string `arg:"" help:"Queue name."`
}

// Run implements the command.
func (c *ephemeralResetCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (map[string]int64, error) {
		if err := c.confirm(ctx, s, "Reset queue "+c.Queue, ephemeralLosses(cl, c.Queue)); err != nil {
			return nil, err
		}
		dropped, err := cl.Ephemeral(c.Queue).Reset(ctx)
		return map[string]int64{"dropped": dropped}, err
	}, writeOutcome)
}

type ephemeralDeleteCmd ephemeralResetCmd

// Run implements the command.
func (c *ephemeralDeleteCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) (map[string]string, error) {
		if err := c.confirm(ctx, s, "Delete queue "+c.Queue, ephemeralLosses(cl, c.Queue)); err != nil {
			return nil, err
		}
		existed, err := cl.Ephemeral(c.Queue).Delete(ctx)
		if err == nil && !existed {
			err = fmt.Errorf("there is no ephemeral queue %q; see `waggle ephemeral list`", c.Queue)
		}
		return map[string]string{"deleted": c.Queue}, err
	}, writeOutcome)
}

type ephemeralSwitchCmd kvSwitchCmd

// Run implements the command.
func (c *ephemeralSwitchCmd) Run(ctx context.Context, s *Session) error {
	return c.switchFeature(ctx, s, client.FeatureEphemeral, "the ephemeral queue feature", c.State)
}
