package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/lib/spelling"
)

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
	facts, err := c.gather(ctx, cl)
	if err != nil {
		return err
	}
	facts.connection = c.words(cl)

	answer := struct {
		Queue   string           `json:"queue"`
		Group   string           `json:"group"`
		Reasons []Reason         `json:"reasons"`
		Facts   *client.Delivery `json:"facts"`
	}{c.Queue, c.Group, reasonsOf(facts), facts.delivery}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		gap := ""
		if d := facts.delivery; d != nil && d.Subscription != nil { // of one that never popped the reason says it all
			gap = "\n"
			printf(w, "%s: %s pending for %s, %d leased.\n", d.Queue, messages(d.Pending), whose(d.Group), d.Processing)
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

// gather asks for the facts, and for names only where one is wrong.
func (c *WhyCmd) gather(ctx context.Context, cl *client.Client) (*deliveryFacts, error) {
	asked := client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: c.Partition, TransactionID: c.TransactionID}
	facts := &deliveryFacts{asked: asked}
	var err error
	facts.delivery, err = cl.Delivery(ctx, asked)
	var refused *client.Error
	if errors.As(err, &refused) {
		switch refused.Code {
		case "queue_not_found":
			facts.missing = missingQueue
			facts.names, err = otherQueues(ctx, cl, c.Queue)
			return facts, err
		case "partition_not_found":
			facts.missing = missingPartition
			queue, err := cl.Queue(ctx, c.Queue)
			for _, p := range queue.Partitions {
				facts.names = append(facts.names, p.Name)
			}
			return facts, named("list partitions", err)
		case "no_such_route":
			return nil, fmt.Errorf("this broker is too old to support `waggle why`; upgrade it: %w", err)
		}
	}
	if err != nil {
		var unreachable *client.UnreachableError
		if !errors.As(err, &unreachable) {
			return nil, fmt.Errorf("fetch delivery state: %w", err)
		}
		for _, h := range cl.Health(ctx) {
			switch {
			case h.Code != "":
				facts.starting = append(facts.starting, h)
			case h.Database == "disconnected":
				facts.away = append(facts.away, h.URL)
			}
		}
		if facts.away != nil || facts.starting != nil {
			return facts, nil
		}
		return nil, fmt.Errorf("fetch delivery state: %w", err)
	}
	facts.archive = findArchive(ctx, cl, c.Group)
	facts.kafka = facts.findKafkaGroup(ctx, cl)
	if facts.delivery.Subscription == nil {
		groups, err := cl.Groups(ctx)
		if err != nil {
			return nil, named("list groups", err)
		}
		for _, g := range groups {
			if g.Queue == c.Queue {
				facts.names = append(facts.names, g.Name)
			}
		}
	}
	if c.Partition == "" && facts.isEmpty() {
		if facts.queues, err = otherQueues(ctx, cl, c.Queue); err != nil {
			return nil, err
		}
	}
	if _, facts.mesh, err = cl.MeshMembers(ctx); err != nil {
		if denied, ok := errors.AsType[*client.Error](err); ok && denied.Code == "operator_required" {
			return facts, nil // a tenant token cannot list the other brokers
		}
		return nil, named("list mesh members", err)
	}
	if facts.archive != nil || facts.kafka != nil && facts.kafka.MemberCount > 0 {
		return facts, nil // it has no consumers to look for
	}
	blocked, _ := facts.blockedByLeases()
	if facts.delivery.Pending > 0 && (!facts.hasConsumers() || facts.leasedToUnknown() != nil || blocked > 0) {
		return facts, c.askOthers(ctx, cl, facts)
	}
	return facts, nil
}

func otherQueues(ctx context.Context, cl *client.Client, than string) (names []string, err error) {
	queues, err := cl.Queues(ctx)
	for _, q := range queues {
		if q.Name != than {
			names = append(names, q.Name)
		}
	}
	return names, named("list queues", err)
}

// askOthers looks for consumers at every broker: what the one that answered knows of the others is a minute old, and only who gave a
// lease knows whose it is.
func (c *WhyCmd) askOthers(ctx context.Context, cl *client.Client, facts *deliveryFacts) error {
	cluster, err := cl.Cluster(ctx)
	if err != nil {
		return named("list brokers", err)
	}
	// One partition is enough to hear of consumers, and spares the database the others.
	asked := client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: facts.delivery.Partitions[0].Partition}
	leased := facts.leasedToUnknown()
	if leased != nil {
		asked.Partition = leased.Partition
	}
	answers := make([]*client.Delivery, len(cluster.Members))
	var asking sync.WaitGroup
	for i, m := range cluster.Members {
		if m.State != "alive" {
			continue
		}
		other, err := cl.Member(m, otherTimeout)
		if err != nil {
			continue
		}
		asking.Go(func() {
			defer other.Close()
			answers[i], _ = other.Delivery(ctx, asked) // whoever does not answer is named as such
		})
	}
	asking.Wait()
	for i, m := range cluster.Members {
		switch {
		case answers[i] != nil:
			facts.parked += answers[i].Consumers.ParkedHere
			facts.consumers = facts.consumers || answers[i].Consumers.ParkedHere > 0 || answers[i].Consumers.PoppedHere
			if there := answers[i].Partitions[0].Lease; leased != nil && there != nil && there.ID == leased.Lease.ID && there.Consumer != nil {
				leased.Lease.Consumer = there.Consumer
			}
		case m.State == "alive" || m.State == "suspect":
			facts.unasked = append(facts.unasked, m.Name)
		}
	}
	return nil
}

// otherTimeout is short: from where this command runs, the brokers' own addresses may not be reachable.
const otherTimeout = 2 * time.Second

func named(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// alike returns up to three of the names that somebody may have meant, the nearest first.
func alike(name string, names []string) []string {
	distance := func(other string) int {
		a, b := strings.ToLower(name), strings.ToLower(other)
		if a != "" && b != "" && (strings.Contains(a, b) || strings.Contains(b, a)) {
			return 0
		}
		return spelling.Distance(a, b)
	}
	var near []string
	for _, other := range names {
		if distance(other) <= max(len(name), len(other), 3)/3 {
			near = append(near, other)
		}
	}
	slices.SortFunc(near, func(a, b string) int { return cmp.Or(distance(a)-distance(b), strings.Compare(a, b)) })
	return near[:min(len(near), 3)]
}
