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
	Queue         string `arg:"" help:"Queue name."`
	Group         string `default:"__QUEUE_MODE__" help:"Consumer group. The default is queue mode (pops without a group)."`
	Partition     string `env:"-" help:"Check only this partition."`
	TransactionID string `name:"transaction-id" env:"-" help:"Check only the message with this transaction ID or message ID. Requires --partition."`
}

// Run implements the command. That there is no such queue is an answer like any other.
func (c *WhyCmd) Run(ctx context.Context, s *Session) error {
	if c.TransactionID != "" && c.Partition == "" {
		return usageError("--transaction-id requires --partition: a transaction ID identifies a message only within a partition")
	}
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
		gap := ""
		if d := facts.Delivery(); d != nil && d.Subscription != nil { // of one that never popped the reason says it all
			gap = "\n"
			printf(w, "%s: %s pending for %s, %d leased.\n",
				d.Queue, show.Messages(d.Pending), show.Group(d.Group), d.Processing)
			if shown := len(d.Partitions); int64(shown) < d.PartitionCount {
				fmt.Fprintf(w, "Showing the %d partitions with the largest backlog, out of %d.\n", shown, d.PartitionCount)
			}
		}
		for i, reason := range answer.Reasons {
			fmt.Fprint(w, gap)
			printf(w, "%d. %s: %s\n", i+1, reason.Name, reason.Text)
			gap = "\n"
			if reason.Remedy != "" {
				printf(w, "   %s\n", reason.Remedy)
			}
		}
	})
}
