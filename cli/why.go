package cli

import (
	"context"
	"fmt"
	"io"

	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
)

// Reason is one answer to why messages are not delivered. Name is stable; Text and Remedy are for people.
type Reason why.Reason

// WhyCmd says why messages are not delivered.
type WhyCmd struct {
	Connection
	Output
	Queue         string `arg:"" optional:"" help:"Queue name. Omit with --job or --flow."`
	Group         string `default:"__QUEUE_MODE__" help:"Consumer group. The default is queue mode (pops without a group)."`
	Partition     string `env:"-" help:"Check only this partition."`
	TransactionID string `name:"transaction-id" env:"-" help:"Check only the message with this transaction ID or message ID. Requires --partition."`

	// Flow replaces the queue and the group.
	Flow string `env:"-" help:"Explain what the flow with this ID waits for, or what stopped it."`
	// Job does too.
	Job string `env:"-" help:"Explain what the job with this handle waits for."`
}

// Run implements the command. That there is no such queue is an answer like any other.
func (c *WhyCmd) Run(ctx context.Context, s *Session) error {
	if c.Job != "" {
		return c.explainJob(ctx, s)
	}
	if c.Flow != "" {
		return c.explainFlow(ctx, s)
	}
	if c.Queue == "" {
		return usageError("give a queue name, or --flow with a flow ID, or --job with a job handle")
	}
	if c.TransactionID != "" && c.Partition == "" {
		return usageError("--transaction-id requires --partition: a transaction ID identifies a message only within a partition")
	}
	c.NoDiscovery = true // another broker would hide what is wrong with the given one
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	asked := client.DeliveryQuery{
		Queue: c.Queue, Group: c.Group, Partition: c.Partition, TransactionID: c.TransactionID,
	}
	facts, err := why.Gather(ctx, cl, asked, c.words(cl))
	if err != nil {
		return err
	}

	answer := struct {
		Queue   string           `json:"queue"`
		Group   string           `json:"group"`
		Reasons []why.Reason     `json:"reasons"`
		Facts   *client.Delivery `json:"facts"`
	}{c.Queue, c.Group, append(why.Explain(facts), why.ExplainSize(facts)...), facts.Delivery()}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		if d := facts.Delivery(); d != nil && d.Subscription != nil { // of one that never popped the reason says it all
			printf(w, "%s: %s pending for %s, %d leased.\n",
				d.Queue, show.Messages(d.Pending), show.Group(d.Group), d.Processing)
			if shown := len(d.Partitions); int64(shown) < d.PartitionCount {
				fmt.Fprintf(w, "Showing the %d partitions with the largest backlog, out of %d.\n", shown, d.PartitionCount)
			}
			printf(w, "\n")
		}
		writeReasons(w, answer.Reasons)
	})
}

func (c *WhyCmd) explainFlow(ctx context.Context, s *Session) error {
	if c.Queue != "" || c.Partition != "" || c.TransactionID != "" {
		return usageError("--flow cannot be combined with a queue, --partition or --transaction-id")
	}

	type diagnosis struct {
		Flow    string       `json:"flow"`
		Reasons []why.Reason `json:"reasons"`
		Facts   *client.Flow `json:"facts"`
	}
	send := func(cl *client.Client) (diagnosis, error) {
		facts, err := why.GatherFlow(ctx, cl, c.Flow, c.words(cl))
		if err != nil {
			return diagnosis{}, err
		}
		return diagnosis{c.Flow, why.ExplainFlow(facts), facts.Flow()}, nil
	}
	return request(c, s, send, func(w io.Writer, found diagnosis) {
		if flow := found.Facts; flow != nil {
			printf(w, "flow %s: %s, at stage %d of %d.\n\n", flow.ID, string(flow.State), flow.Stage+1, flow.StageCount)
		}
		writeReasons(w, found.Reasons)
	})
}

func (c *WhyCmd) explainJob(ctx context.Context, s *Session) error {
	if c.Queue != "" || c.Partition != "" || c.TransactionID != "" || c.Flow != "" {
		return usageError("--job cannot be combined with a queue, --partition, --transaction-id or --flow")
	}

	type diagnosis struct {
		Job     string            `json:"job"`
		Reasons []why.Reason      `json:"reasons"`
		Facts   *client.JobStatus `json:"facts"`
	}
	send := func(cl *client.Client) (diagnosis, error) {
		handle, err := cl.Job(c.Job)
		if err != nil {
			return diagnosis{}, usageError("--job: %w", err)
		}
		facts, err := why.GatherJob(ctx, cl, handle.Ref(), c.words(cl))
		if err != nil {
			return diagnosis{}, err
		}
		return diagnosis{c.Job, why.ExplainJob(facts), facts.Status()}, nil
	}
	return request(c, s, send, func(w io.Writer, found diagnosis) { writeReasons(w, found.Reasons) })
}

func writeReasons(w io.Writer, reasons []why.Reason) {
	for i, reason := range reasons {
		if i > 0 {
			printf(w, "\n")
		}
		printf(w, "%d. %s: %s\n", i+1, reason.Name, reason.Text)
		if reason.Remedy != "" {
			printf(w, "   %s\n", reason.Remedy)
		}
	}
}
