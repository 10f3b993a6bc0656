package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"waggle/cli/internal/recordfile"
	"waggle/client"
)

// ackBatch is how many messages one call acknowledges.
const ackBatch = 1000

// AckCmd acknowledges messages.
type AckCmd struct {
	Connection
	Output
	TransactionIDs []string `arg:"" optional:"" name:"transaction-id" help:"Transaction IDs of the messages to acknowledge. If omitted, reads pop output from standard input."`
	PartitionID    string   `env:"-" help:"Partition ID of the messages given as arguments."`
	Lease          string   `env:"-" help:"Lease ID of the messages given as arguments. If omitted, the lease is not checked."`
	Group          string   `help:"Consumer group of the messages given as arguments. Omit for queue mode."`
	Status         string   `env:"-" enum:"completed,failed,retry,dlq" default:"completed" help:"Ack status: completed, failed (counts toward the retry limit), retry (does not count) or dlq."`
	Error          string   `env:"-" help:"Failure reason, stored with the dead letter."`

	// Offset has one element for each transaction ID, or none.
	Offset []int64 `env:"-" help:"With key or message delivery: offsets of the given messages, in order."`

	Delay   *time.Duration `env:"-" help:"With status failed or retry: how long to wait before redelivery, at most 24h."`
	MaxLine int            `default:"1048576" help:"Maximum payload length in bytes of a line on standard input."`
}

// ackReport is the answer of the command.
type ackReport struct {
	Acknowledged int `json:"acknowledged"`
	Refused      int `json:"refused"`
	DeadLettered int `json:"deadLettered"`
	// Again counts messages that were freed by what was said of one before them.
	Again int `json:"again,omitempty"`
}

// Run implements the command; it fails when any acknowledgement was refused.
func (c *AckCmd) Run(ctx context.Context, s *Session) error {
	if len(c.TransactionIDs) > 0 && c.PartitionID == "" {
		return usageError("--partition-id is required when transaction IDs are given as arguments")
	}
	if len(c.Offset) > 0 && len(c.Offset) != len(c.TransactionIDs) {
		return usageError("--offset needs one value for each transaction ID given as an argument")
	}
	if slices.ContainsFunc(c.Offset, func(offset int64) bool { return offset < 0 }) {
		return usageError("--offset must not be negative")
	}
	if c.Delay != nil && c.Status != "failed" && c.Status != "retry" {
		return usageError("--delay needs --status failed or retry")
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	// What a worker has done is acknowledged even if it was interrupted.
	sending, cancel := outlive(ctx, ackPatience)
	defer cancel()
	sender := newAckSender(cl, s.Stderr)
	send := func(lines []*ackLine) error { return sender.send(sending, lines) }
	if len(c.TransactionIDs) > 0 {
		err = send(c.argumentLines(ctx, cl))
	} else {
		err = c.sendLines(ctx, s.Stdin, send)
	}

	got := sender.report
	if err != nil && got == (ackReport{}) {
		return err
	}
	if err := c.print(s.Stdout, got, func(w io.Writer) {
		fmt.Fprintf(w, "acknowledged %d, refused %d, dead-lettered %d\n", got.Acknowledged, got.Refused, got.DeadLettered)
		if got.Again > 0 {
			const format = "%d will be redelivered: " +
				"rejecting a %s's first message also releases the messages after it\n"
			_, _ = fmt.Fprintf(w, format, got.Again, sender.releasedWith)
		}
	}); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	if got.Refused > 0 {
		return Fail(ExitFailed, nil)
	}
	return nil
}

func (c *AckCmd) ack(transactionID, partitionID, lease string) client.Ack {
	ack := client.Ack{
		TransactionID: transactionID, PartitionID: partitionID, LeaseID: lease, Status: client.AckStatus(c.Status), Error: c.Error,
	}
	if c.Delay != nil {
		ack.DelayMs = new(c.Delay.Milliseconds())
	}
	return ack
}

// argumentLines returns the acks of the messages that were given as arguments.
func (c *AckCmd) argumentLines(ctx context.Context, cl *client.Client) []*ackLine {
	// The mode matters only for counting several negative acks.
	alone := len(c.Offset) > 0
	if !alone && len(c.TransactionIDs) > 1 && c.Status != string(client.Completed) {
		alone = leasesMessagesEverywhere(ctx, cl, c.Group)
	}

	lines := make([]*ackLine, len(c.TransactionIDs))
	for i, id := range c.TransactionIDs {
		lines[i] = &ackLine{group: c.Group, ack: c.ack(id, c.PartitionID, c.Lease), alone: alone}
		if len(c.Offset) > 0 {
			lines[i].ack.Offset = &c.Offset[i]
		}
	}
	return lines
}

// leasesMessagesEverywhere reports whether the group is known to have key or message delivery on all its queues.
func leasesMessagesEverywhere(ctx context.Context, cl *client.Client, group string) bool {
	queues, err := cl.Admin().Group(ctx, cmp.Or(group, client.QueueModeGroup))
	if err != nil {
		return false
	}

	for _, queue := range queues {
		if !leasesMessages(queue.Settings.Delivery) {
			return false
		}
	}
	return len(queues) > 0
}

// lineOf returns the ack of a line of pop's output.
func (c *AckCmd) lineOf(l *popLine, err error) *ackLine {
	line := &ackLine{group: l.Group, ack: c.ack(l.TransactionID, l.PartitionID, l.LeaseID), err: err}
	line.ack.Offset = l.Offset
	line.alone = leasesMessages(l.Delivery)
	if l.Delivery == client.PerKey {
		line.key = exactKey(l.Key, l.Wire)
	}
	return line
}

// sendLines acknowledges whatever has been read as soon as the call before is answered. Behind a worker that takes its time,
// waiting for a full batch would let leases end, and every message come again. What was read before a bad line or an
// interrupt is still sent.
func (c *AckCmd) sendLines(ctx context.Context, r io.Reader, send func([]*ackLine) error) error {
	lines := c.scan(ctx, r)
	for next := nextLine(ctx, lines); next != nil; {
		if next.err != nil {
			return next.err
		}
		var acks []*ackLine
		acks, next = collectAcks(next, lines)
		if err := send(acks); err != nil {
			return err
		}
		if next == nil {
			next = nextLine(ctx, lines)
		}
	}
	return nil
}

// ackLine is a line that was read, or why there are no more.
type ackLine struct {
	group string
	ack   client.Ack
	err   error
	// alone says that the ack applies to its message only. key is set with key delivery.
	alone bool
	key   string
}

// scan reads ahead, and closes the channel at the end of the input. It may outlive the run when that is interrupted: a read
// cannot be, and the process is about to end.
func (c *AckCmd) scan(ctx context.Context, r io.Reader) <-chan *ackLine {
	out := make(chan *ackLine, ackBatch)
	go func() {
		records, err := recordfile.Open(r, recordfile.Options{Format: recordfile.Values, MaxRecord: max(c.MaxLine, defaultMaxLine) + popLineOverhead})
		for n := 1; ; n++ {
			var l popLine
			if err == nil {
				err = readPopLine(records, &l)
			}
			switch {
			case errors.Is(err, io.EOF):
				close(out)
				return
			case err != nil:
				err = fmt.Errorf("read message %d: %w", n, err)
			case l.PartitionID == "":
				err = fmt.Errorf("message %d has no partitionId: ack expects the output of pop without --data-only", n)
			}
			select {
			case out <- c.lineOf(&l, err):
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return out
}

// popLineOverhead is room for the names and metadata that pop prints around a payload.
const popLineOverhead = 256 << 10

func readPopLine(records *recordfile.Reader, l *popLine) error {
	record, err := records.Next()
	if err = cmp.Or(err, record.Refused); err != nil {
		return err
	}
	return json.Unmarshal(record.Text, l)
}

// nextLine waits for a line; nil is the end of the input. Lines that are there go before an interrupt.
func nextLine(ctx context.Context, lines <-chan *ackLine) *ackLine {
	select {
	case l := <-lines:
		return l
	default:
	}
	select {
	case l := <-lines:
		return l
	case <-ctx.Done():
		return &ackLine{err: context.Cause(ctx)}
	}
}

// collectAcks takes what waits and fits into one call, which has one group as the contract wants it. The line after that is
// nil when there is none yet.
func collectAcks(first *ackLine, lines <-chan *ackLine) (acks []*ackLine, next *ackLine) {
	acks = []*ackLine{first}
	for len(acks) < ackBatch {
		select {
		case l := <-lines:
			if l == nil || l.err != nil || l.group != first.group {
				return acks, l
			}
			acks = append(acks, l)
		default:
			return acks, nil
		}
	}
	return acks, nil
}
