package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/fault"
	"waggle/internal/lib/retry"
)

// createdAtLayout is the wire's: six decimals, always.
const createdAtLayout = "2006-01-02T15:04:05.000000Z"

const (
	// ackPatience is how long an interrupted command may still take to acknowledge what has been written or done.
	ackPatience = 10 * time.Second
	// popPatience is how long it may still take for an answer with --auto-ack: what is on its way is acknowledged.
	popPatience = 500 * time.Millisecond
)

// outlive is a context that ends so long after the other one.
func outlive(ctx context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(patience, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

// While a reader keeps pop from writing, the lease is extended: by so much if no --lease says otherwise, every third of it, and
// for the first time before the shortest lease is over.
const (
	slowReaderLease  = 30 * time.Second
	firstLeaseExtend = 300 * time.Millisecond
)

// followPause is the time between tries while no broker answers.
const followPause = time.Second

// PopCmd takes messages and writes them as JSON lines.
type PopCmd struct {
	Connection
	Queue      string        `arg:"" help:"Queue name."`
	Group      string        `help:"Consumer group. Omit for queue mode, where each message goes to one consumer."`
	Partition  string        `help:"Consume from this partition only."`
	Batch      int           `default:"100" help:"Maximum number of messages per request."`
	Partitions int           `help:"Maximum number of partitions to lease per request; 0 means no limit."`
	Wait       bool          `help:"Wait for messages if none are available (long poll)."`
	Timeout    time.Duration `default:"30s" help:"Long-poll timeout."`
	Follow     bool          `short:"f" help:"Keep consuming until interrupted; implies --wait."`
	Ack        bool          `negatable:"" help:"Acknowledge messages after they are written and flushed. Otherwise they are redelivered when the lease expires."`
	AutoAck    bool          `help:"Acknowledge on delivery (at most once): if a response is lost, so are its messages."`
	Lease      time.Duration `help:"Lease duration in whole seconds. Defaults to the queue's lease time."`
	From       string        `env:"-" help:"Start position of a new group: beginning, end, a date such as 2031-04-05 or 2031-04-05T06:07:08Z (UTC by default), or an age such as 2h or 7d."`
	Limit      int           `help:"Keep consuming up to this total number of messages."`
	DataOnly   bool          `xor:"form" help:"Print only the payloads."`
	Raw        bool          `env:"-" xor:"form" help:"Write the payloads' original bytes, without separators."`
	Verbose    bool          `short:"v" env:"-" help:"Report failed requests on standard error, including those that succeed on retry."`

	// Delivery is the group's mode. The group's first pop sets it.
	Delivery string `enum:"partition,key,message" default:"partition" help:"Omit to use an existing group's mode."`
	// PerKey is zero for the broker's default.
	PerKey int `help:"With --delivery key: maximum number of messages of one key per request. Defaults to 1."`

	// followsGroup is set if neither a flag nor a variable gave Delivery.
	followsGroup bool
}

// popLine is one line of output; ack reads it back.
type popLine struct {
	Queue           string              `json:"queue"`
	Partition       string              `json:"partition"`
	PartitionID     string              `json:"partitionId"`
	ID              string              `json:"id"`
	TransactionID   string              `json:"transactionId"`
	Group           string              `json:"group"`
	LeaseID         string              `json:"leaseId,omitempty"`
	Delivery        client.DeliveryMode `json:"delivery,omitempty"`
	Offset          *int64              `json:"offset,omitempty"`
	DeliveryAttempt int                 `json:"deliveryAttempt"`
	CreatedAt       string              `json:"createdAt"`
	TraceID         string              `json:"traceId,omitempty"`
	ProducerSub     string              `json:"producerSub,omitempty"`
	Key             string              `json:"key,omitempty"`
	Headers         map[string]string   `json:"headers,omitempty"`
	SchemaVersion   uint32              `json:"schemaVersion,omitempty"`
	Data            json.RawMessage     `json:"data"`
	Wire            *client.Wire        `json:"wire,omitempty"`
}

// Help explains the output.
func (c *PopCmd) Help() string {
	return `Each output line is a JSON object with the fields queue, partition, partitionId, id, transactionId, group, leaseId,
deliveryAttempt, createdAt and data. "waggle ack" reads this format. By default, pop sends one request. With --limit it
continues until it reaches the limit or no messages are available; with --follow, until interrupted. An empty result is
not an error.

A message that is not JSON, or has a binary key or headers, also has the field wire.
"waggle push --messages" restores it.

A pop consumes, and creates its group. To only look at messages, use "waggle tail".

--delivery is partition, key or message. An existing group has its mode already, and a new one gets partition.
With --delivery key or message, a lease holds single messages, and each line also has the fields delivery and offset.`
}

// Run implements the command.
func (c *PopCmd) Run(ctx context.Context, s *Session) error {
	request, err := c.request()
	if err != nil {
		return err
	}
	var failed func(url string, err error)
	if c.Verbose {
		failed = func(url string, err error) { printf(s.Stderr, "waggle: %s failed: %v\n", url, err) }
	}
	cl, err := c.connectAndTell(failed)
	if err != nil {
		return err
	}
	defer cl.Close()
	p := &popper{command: c, client: cl, out: bufio.NewWriterSize(s.Stdout, 1<<16), stderr: s.Stderr, escape: writesToTerminal(s.Stdout)}
	if err := p.applyFrom(ctx, &request); err != nil {
		return err
	}
	if c.PerKey > 0 {
		p.followGroup(ctx, &request)
		if request.Delivery != client.PerKey {
			return errPerKey
		}
	}

	p.reportCreations(ctx)
	err = p.run(ctx, request)
	if errors.Is(err, client.ErrDeliveryMismatch) && p.followGroup(ctx, &request) {
		err = p.run(ctx, request)
	}
	if err != nil {
		return p.explainRefusal(ctx, err)
	}
	if p.unacknowledged > 0 {
		return fmt.Errorf("%d messages were written but not acknowledged; they may be redelivered", p.unacknowledged)
	}
	return nil
}

func (c *PopCmd) request() (client.PopRequest, error) {
	r := client.PopRequest{
		Queue: c.Queue, Partition: c.Partition, Group: c.Group, Batch: c.Batch, Partitions: c.Partitions,
		Wait: c.Wait || c.Follow, Timeout: c.Timeout, AutoAck: c.AutoAck, Lease: c.Lease,
		Delivery: client.DeliveryMode(c.Delivery), PerKey: c.PerKey,
	}
	if c.Partitions == 0 {
		r.Partitions = -1
	}
	switch {
	case c.Queue == "":
		return r, usageError("queue must not be empty")
	case c.Batch < 1:
		return r, usageError("--batch %d: must be at least 1", c.Batch)
	case c.Limit < 0:
		return r, usageError("--limit %d: must not be negative", c.Limit)
	case c.PerKey < 0 || c.PerKey > maxPerKey:
		return r, usageError("--per-key %d: must be from 1 to %d", c.PerKey, maxPerKey)
	case c.PerKey > 0 && r.Delivery != client.PerKey && !c.followsGroup:
		return r, errPerKey
	case c.Ack && c.AutoAck:
		return r, usageError("--ack and --auto-ack are mutually exclusive")
	case c.From != "" && c.Group == "":
		return r, usageError("--from requires --group: queue mode always starts at the first message")
	}
	return r, nil
}

// popper is one run of the command.
type popper struct {
	command        *PopCmd
	client         *client.Client
	out            *bufio.Writer
	stderr         io.Writer
	written        int
	unacknowledged int
	// escape is set for a terminal. Pipes and files get payload strings unchanged.
	escape bool
	// complained keeps an outage to one line.
	complained bool
	// explained says that explainStart has had its look.
	explained bool
	buffer    bytes.Buffer
}

func (p *popper) run(ctx context.Context, request client.PopRequest) error {
	limit := p.command.Limit
	once := limit == 0 && !p.command.Follow
	for limit == 0 || p.written < limit {
		if limit > 0 {
			request.Batch = min(p.command.Batch, limit-p.written)
		}
		got, err := p.pop(ctx, request)
		switch {
		case got != nil: // also when interrupted: it would be leased for nothing, or lost with --auto-ack
		case ctx.Err() != nil:
			return nil
		case err != nil:
			if !p.command.Follow || !p.sitOut(ctx, err) {
				return fmt.Errorf("pop: %w", err)
			}
			continue
		default:
			p.complained = false
			p.explainStart(ctx, request)
			if !p.command.Follow {
				p.suggestAck(request.Delivery)
				return nil
			}
			continue
		}
		p.complained = false
		if err := p.deliver(ctx, got); err != nil || once || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

func (p *popper) pop(ctx context.Context, request client.PopRequest) (*client.PopAnswer, error) {
	if request.AutoAck {
		var cancel context.CancelFunc
		ctx, cancel = outlive(ctx, popPatience)
		defer cancel()
	}
	return p.client.Pop(ctx, request)
}

// explainStart says why --from brought nothing: only the first pop of a group decides where it begins. It is a hint, and
// left out where the broker cannot say where the group stands.
func (p *popper) explainStart(ctx context.Context, request client.PopRequest) {
	c := p.command
	if p.explained || p.written > 0 || c.From == "" || request.Mode == "new" {
		return
	}
	p.explained = true
	asked := client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: c.Partition}
	d, err := p.client.Delivery(ctx, asked)
	if err != nil || !slices.ContainsFunc(d.Partitions, func(at client.DeliveryPartition) bool { return at.Next > at.Start }) {
		return
	}
	to := request.From
	if request.Mode == "all" {
		to = "beginning"
	} else if at, err := time.Parse(time.RFC3339, to); err == nil && d.Subscription != nil && d.Subscription.From != nil && d.Subscription.From.Equal(at) {
		return // it began there, perhaps just now
	}
	printf(p.stderr, "waggle: group %s already exists and --from applies only to new groups; run `%s` to move it\n",
		c.Group, why.SeekCommand(d, c.Partition, to, c.words(p.client)))
}

// sitOut waits while a follower cannot reach any broker; false means that err is not that kind of failure.
func (p *popper) sitOut(ctx context.Context, err error) bool {
	var unreachable *client.UnreachableError
	var lost *client.LostAnswerError
	if !errors.As(err, &unreachable) && !errors.As(err, &lost) {
		return false
	}
	if !p.complained || lost != nil {
		if cause := client.CauseOf(err); cause.Reason != "" && lost == nil {
			printf(p.stderr, "waggle: pop: %v, retrying\n", cause)
		} else {
			printf(p.stderr, "waggle: pop: %v; retrying\n", err)
		}
		p.complained = true
	}
	_ = retry.Sleep(ctx, followPause) // the caller handles cancellation
	return true
}

// deliver writes an answer and, only when all of it has left this process, acknowledges it.
func (p *popper) deliver(ctx context.Context, got *client.PopAnswer) error {
	release := p.holdLease(ctx, got.LeaseID)
	err := p.writeAll(got)
	release()
	if err != nil {
		return fmt.Errorf("write messages: %w", err)
	}
	p.written += len(got.Messages)
	if !p.command.Ack {
		return nil
	}
	ctx, cancel := outlive(ctx, ackPatience)
	defer cancel()
	results, err := p.client.AckEach(ctx, p.command.Group, got.Completed())
	if err != nil {
		p.unacknowledged += len(got.Messages)
		if p.command.Follow {
			printf(p.stderr, "waggle: acknowledge: %v; retrying\n", err)
			return nil
		}
		return fmt.Errorf("acknowledge: %w", err)
	}
	refused, reason := 0, ""
	for _, r := range results {
		if !r.Success {
			refused++
			if reason = ackFailure(r); r.Doubtful {
				reason += ", possibly because an earlier attempt acknowledged them"
			}
		}
	}
	if refused > 0 {
		p.unacknowledged += refused
		printf(p.stderr, "waggle: %d messages were not acknowledged: %s\n", refused, reason)
	}
	return nil
}

// ackFailure describes why an ack did not succeed.
func ackFailure(r client.AckResult) string {
	if r.Reason == "" {
		return r.Error
	}
	return fmt.Sprintf("%v (%s)", fault.Cause{Reason: r.Reason, Detail: r.Detail}, r.Error)
}

// holdLease extends the lease until the returned function is called. Without it a batch that takes its reader longer than the
// lease could not be acknowledged, and would be written again and again.
func (p *popper) holdLease(ctx context.Context, lease string) (release func()) {
	if !p.command.Ack {
		return func() {}
	}
	// What is being written is written to its end, interrupted or not.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var holding sync.WaitGroup
	holding.Go(func() {
		hold := max(p.command.Lease, time.Second)
		if p.command.Lease <= 0 {
			hold = slowReaderLease
		}
		for pause := firstLeaseExtend; retry.Sleep(ctx, pause) == nil; pause = hold / 3 {
			_, _ = p.client.Extend(ctx, lease, hold) // if it fails, so does the ack, which says why
		}
	})
	return func() {
		cancel()
		holding.Wait()
	}
}

func (p *popper) writeAll(got *client.PopAnswer) error {
	for _, m := range got.Messages {
		if err := p.write(got, m); err != nil {
			return err
		}
	}
	return p.out.Flush()
}

func (p *popper) write(got *client.PopAnswer, m client.Message) error {
	data := m.Data
	if data == nil {
		data = json.RawMessage("null")
	}
	p.buffer.Reset()
	if p.command.Raw {
		p.buffer.Write(m.Bytes())
	} else if p.command.DataOnly {
		if err := json.Compact(&p.buffer, data); err != nil {
			return err
		}
		p.buffer.WriteByte('\n')
	} else if err := writeJSON(&p.buffer, popLine{
		Queue: got.Queue, Partition: m.Partition, PartitionID: m.PartitionID, ID: m.ID, TransactionID: m.TransactionID,
		Group: m.Group, LeaseID: m.LeaseID, DeliveryAttempt: m.DeliveryAttempt,
		CreatedAt: m.CreatedAt.UTC().Format(createdAtLayout), TraceID: m.TraceID, ProducerSub: m.ProducerSub, Data: data,
		Key: m.Key, Headers: m.Headers, SchemaVersion: m.SchemaVersion, Delivery: m.Delivery, Offset: m.Ack().Offset,
		Wire: m.Wire,
	}, ""); err != nil {
		return err
	}
	if p.escape {
		_, err := p.out.WriteString(show.EscapeControls(p.buffer.String()))
		return err
	}
	_, err := p.out.Write(p.buffer.Bytes())
	return err
}
