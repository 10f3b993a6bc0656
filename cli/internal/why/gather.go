// Package why explains why a group's messages are not delivered, for `waggle why` and the dashboard.
//
// [Gather] makes all requests to the brokers. [Explain] is a pure function of the facts that it returns.
package why

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"waggle/client"
)

// otherTimeout is short: from where this command runs, the brokers' own addresses may not be reachable.
const otherTimeout = 2 * time.Second

// Gather asks for the facts, and for names only where one is wrong. Suggested commands get the connection flags.
func Gather(ctx context.Context, cl *client.Client, asked client.DeliveryQuery, connection []string) (*Facts, error) {
	asked.CheckObjects = true
	facts := &Facts{asked: asked, connection: connection}
	var err error
	facts.delivery, err = cl.Delivery(ctx, asked)
	var refused *client.Error
	if errors.As(err, &refused) {
		switch refused.Code {
		case "queue_not_found":
			facts.missing = missingQueue
			facts.names, err = otherQueues(ctx, cl, asked.Queue, "")
			return facts, err
		case "partition_not_found":
			facts.missing = missingPartition
			queue, err := cl.Queue(ctx, asked.Queue)
			if err != nil {
				return nil, fmt.Errorf("list partitions: %w", err)
			}
			for _, p := range queue.Partitions {
				facts.names = append(facts.names, p.Name)
			}
			return facts, nil
		case "no_such_route":
			return nil, fmt.Errorf("this broker is too old to support `waggle why`; upgrade it: %w", err)
		}
	}
	if err != nil {
		var unreachable *client.UnreachableError
		if !errors.As(err, &unreachable) {
			return nil, fmt.Errorf("fetch delivery state: %w", err)
		}
		for _, h := range cl.Admin().Health(ctx) {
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
	facts.archive = findArchive(ctx, cl, asked.Group)
	facts.filters = facts.findWorkerFilters(ctx, cl)
	facts.size = facts.findSize(ctx, cl)
	facts.kafka = facts.findKafkaGroup(ctx, cl)
	facts.findTasks(ctx, cl)
	if facts.delivery.Subscription == nil {
		groups, err := cl.Admin().QueueGroups(ctx, asked.Queue)
		if err != nil {
			return nil, fmt.Errorf("list groups: %w", err)
		}
		for _, g := range groups {
			facts.names = append(facts.names, g.Name)
		}
	}
	if asked.Partition == "" && facts.isEmpty() {
		if facts.queues, err = otherQueues(ctx, cl, asked.Queue, asked.Queue); err != nil {
			return nil, err
		}
	}
	if _, facts.mesh, err = cl.Admin().MeshMembers(ctx); err != nil {
		if denied, ok := errors.AsType[*client.Error](err); ok && denied.Status == http.StatusForbidden {
			return facts, nil // a tenant token or a grant cannot list the other brokers
		}
		return nil, fmt.Errorf("list mesh members: %w", err)
	}
	if facts.archive != nil || facts.kafka != nil && facts.kafka.MemberCount > 0 {
		return facts, nil // it has no consumers to look for
	}
	blocked, _ := facts.blockedByLeases()
	if facts.delivery.Pending > 0 && (!facts.hasConsumers() || facts.leasedToUnknown() != nil || blocked > 0) {
		return facts, askOthers(ctx, cl, facts)
	}
	return facts, nil
}

// otherQueues lists the names of the queues except one: all of them, or those around near.
func otherQueues(ctx context.Context, cl *client.Client, than, near string) (names []string, err error) {
	queues, err := cl.QueueNames(ctx, near)
	if err != nil {
		return nil, fmt.Errorf("list queues: %w", err)
	}
	for _, name := range queues {
		if name != than {
			names = append(names, name)
		}
	}
	return names, nil
}

// askOthers looks for consumers at every broker: what the one that answered knows of the others is a minute old,
// and only the broker that granted a lease knows its consumer.
func askOthers(ctx context.Context, cl *client.Client, facts *Facts) error {
	cluster, err := cl.Admin().Cluster(ctx)
	if err != nil {
		return fmt.Errorf("list brokers: %w", err)
	}
	// One partition is enough to hear of consumers, and spares the database the others.
	asked := client.DeliveryQuery{Queue: facts.asked.Queue, Group: facts.asked.Group}
	asked.Partition = facts.delivery.Partitions[0].Partition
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
		other, err := cl.Admin().Member(m, otherTimeout)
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
			there := answers[i].Partitions[0].Lease
			if leased != nil && there != nil && there.ID == leased.Lease.ID && there.Consumer != nil {
				leased.Lease.Consumer = there.Consumer
			}
		case m.State == "alive" || m.State == "suspect":
			facts.unasked = append(facts.unasked, m.Name)
		}
	}
	return nil
}
