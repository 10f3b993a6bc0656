package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"waggle/client"
)

// queueCheckTimeout bounds how long the existence check delays the first pop.
const queueCheckTimeout = 2 * time.Second

// applyFrom sets the start position of a new group.
func (p *popper) applyFrom(ctx context.Context, request *client.PopRequest) error {
	c := p.command
	if c.From == "" {
		return nil
	}
	from, err := parsePosition("--from", c.From)
	switch {
	case err != nil:
		return err
	case from.beginning:
		request.Mode = "all"
		return nil
	case from.end:
		request.Mode = "new"
		return nil
	}
	var state *client.Delivery
	if from.age > 0 {
		state, _ = p.client.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Group: c.Group}) // resolve has a fallback
	}
	at, err := from.resolve(ctx, p.client, state)
	if err != nil {
		return err
	}
	request.From = at.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano)
	return nil
}

// reportMissingQueue must run before the first pop, which can create the queue. It leaves other failures to that pop, and has
// its own client so that they do not affect the choice of broker.
func (p *popper) reportMissingQueue(ctx context.Context) {
	c := p.command
	cl, err := c.connect()
	if err != nil {
		return
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, queueCheckTimeout)
	defer cancel()
	// Naming a partition keeps the query cheap on a large queue.
	_, err = cl.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: cmp.Or(c.Partition, "Default")})
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Code == "queue_not_found" {
		printf(p.stderr, "waggle: queue %s did not exist; check the name with `waggle queue list`\n", c.Queue)
	}
}
