package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"waggle/cli/internal/why"
	"waggle/client"
)

// queueCheckTimeout bounds how long the existence check delays the first pop.
const queueCheckTimeout = 2 * time.Second

// applyFrom sets the start position of a new group.
func (p *popper) applyFrom(ctx context.Context, request *client.PopRequest) (err error) {
	c := p.command
	request.Mode, request.From, err = resolveStart(ctx, p.client, c.Queue, c.Group, c.From)
	return err
}

// resolveStart converts the value of --from to a subscription mode or a subscription time. An empty value gives
// neither.
func resolveStart(ctx context.Context, cl *client.Client, queue, group, value string) (mode, from string, err error) {
	if value == "" {
		return "", "", nil
	}

	position, err := parsePosition("--from", value)
	switch {
	case err != nil:
		return "", "", err
	case position.beginning:
		return "all", "", nil
	case position.end:
		return "new", "", nil
	}

	var state *client.Delivery
	if position.age > 0 {
		state, _ = cl.Delivery(ctx, client.DeliveryQuery{Queue: queue, Group: group}) // resolve has a fallback
	}
	at, err := position.resolve(ctx, cl, state)
	if err != nil {
		return "", "", err
	}
	return "", at.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano), nil
}

// reportCreations must run before the first pop, which can create the queue and the group. It leaves failures to that
// pop, and has its own client so that they do not affect the choice of broker.
func (p *popper) reportCreations(ctx context.Context) {
	c := p.command
	cl, err := c.connect()
	if err != nil {
		return
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, queueCheckTimeout)
	defer cancel()

	state, err := cl.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Brief: true})
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Code == "queue_not_found" {
		printf(p.stderr, "waggle: queue %s did not exist; check the name with `waggle queue list`\n", c.Queue)
		state = &client.Delivery{Queue: c.Queue, Group: cmp.Or(c.Group, client.QueueModeGroup)}
	}
	if state != nil && state.Subscription == nil {
		noteNewGroup(p.stderr, state, c.words(cl))
	}
}

// noteNewGroup says what it means for retention that a command creates the group of state.
func noteNewGroup(stderr io.Writer, state *client.Delivery, connection []string) {
	for _, line := range why.NewGroupNotice(state, connection) {
		printf(stderr, "waggle: %s\n", line)
	}
}
