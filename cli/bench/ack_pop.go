package bench

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	"waggle/client"
)

// live1Shape is what live1 does. The ack-and-pop scenarios replace its consumers.
func live1Shape() liveShape {
	return liveShape{
		connections: connections100, batch: batch100, partitions: partitionsLive, consumers: consumersLive1,
		backlog: backlog1, ask: askBatch(1),
	}
}

// ackPopper is a consumer of single messages in queue mode.
type ackPopper interface {
	// next acknowledges the previous message, if there was one, and pops another. It returns that message's mark, or
	// nil if the queue stayed empty. After an error, the consumer holds no message.
	next(ctx context.Context) (mark []byte, err error)
	close()
}

// ackPopSide runs live1 with the consumers that the side names.
func (r *runner) ackPopSide(ctx context.Context, side string) (*sample, error) {
	c, err := client.New(client.Config{
		URLs: []string{r.cluster.Brokers[0].HTTP}, Token: r.cluster.Token, Tenant: r.cluster.Tenant, NoDiscovery: true,
	})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	shape := live1Shape()
	shape.ackPopper = func(queue string, deadline time.Time) ackPopper {
		if side == sideAckPop {
			return newWireAckPopper(r.targets[0], queue, deadline)
		}
		pop := client.PopRequest{Queue: queue, Batch: 1, Wait: true, Timeout: pollTimeout}
		return &clientAckPopper{client: c, pop: pop, separate: side == sideClientApart}
	}
	return r.liveSide(ctx, side, shape)
}

// ackAndPop replaces work. A message counts when the call that acknowledged it returns.
func (l *drainLoad) ackAndPop(ctx context.Context, s span, deadline time.Time, c *counter) {
	consumer := l.ackPopper(l.queue, deadline.Add(time.Second))
	defer consumer.close()

	holding := false
	for ctx.Err() == nil && time.Now().Before(deadline) && l.consumed.Load() < l.wanted.Load() {
		started := time.Now()
		mark, err := consumer.next(ctx)
		ended := time.Now()

		if holding && err == nil {
			l.consumed.Add(1)
			l.backlog.release(1)
			if s.holds(ended) {
				c.done(1, ended.Sub(started))
			}
		}

		holding = mark != nil
		if holding && !l.audit.delivered(mark) {
			err = fmt.Errorf("pop: received a message from another producer: %q", mark)
		}
		if err != nil && ctx.Err() == nil {
			c.fail(err)
			time.Sleep(failurePause)
		}
	}
}

// wireAckPopper uses the same minimal HTTP client as live1.
type wireAckPopper struct {
	wire *wire
	// pop is the request that is sent when there is nothing to acknowledge.
	pop     []byte
	taken   delivery
	holding bool
}

var popMember = []byte(`,"pop":`)

func newWireAckPopper(to target, queue string, deadline time.Time) *wireAckPopper {
	member := fmt.Appendf(nil, `%s{"queue":%q,"batch":1,"wait":true,"timeout":%d}`,
		popMember, queue, pollTimeout.Milliseconds())
	return &wireAckPopper{
		wire:  newWire(to, deadline),
		pop:   popRequest(queue, askBatch(1)),
		taken: delivery{pop: member},
	}
}

func (p *wireAckPopper) next(ctx context.Context) ([]byte, error) {
	status, body, err := p.send(ctx)
	p.holding = false
	if err != nil || status == http.StatusNoContent {
		return nil, err
	}

	if err := p.taken.read(status, body); err != nil {
		return nil, err
	}
	p.holding = true
	return p.taken.marks[0], nil
}

// send returns the pop's outcome as the pop route would.
func (p *wireAckPopper) send(ctx context.Context) (status int, body []byte, err error) {
	if !p.holding {
		return p.wire.do(ctx, p.pop)
	}

	p.taken.ack = p.taken.appendAck(p.taken.ack[:0], false)
	status, body, err = p.wire.do(ctx, p.taken.ack)
	if err != nil {
		return 0, nil, err
	}

	results, popped, found := bytes.Cut(body, popMember)
	if err := p.taken.checkAcked(status, results, false); err != nil {
		return 0, nil, err
	}

	popped = bytes.TrimSuffix(popped, []byte("}"))
	switch {
	case !found:
		return 0, nil, fmt.Errorf("the broker ignored the pop in an ack; upgrade it: %.200s", body)
	case string(popped) == "null":
		return http.StatusNoContent, nil, nil
	case bytes.HasPrefix(popped, []byte("null")):
		return 0, nil, fmt.Errorf("pop after an ack: %.200s", popped)
	}
	return http.StatusOK, popped, nil
}

func (p *wireAckPopper) close() { p.wire.close() }

// clientAckPopper uses the Go client.
type clientAckPopper struct {
	client *client.Client
	pop    client.PopRequest
	// separate sends the ack and the pop as two requests.
	separate bool
	// acks complete the message that is held.
	acks []client.Ack
}

func (p *clientAckPopper) next(ctx context.Context) ([]byte, error) {
	results, popped, err := p.send(ctx)
	p.acks = nil
	if err != nil {
		return nil, err
	}

	for _, result := range results {
		if !result.Success {
			return nil, fmt.Errorf("ack: %s", result.Error)
		}
	}
	if popped == nil || len(popped.Messages) == 0 {
		return nil, nil
	}

	p.acks = popped.Completed()
	return []byte(popped.Messages[0].TransactionID), nil
}

func (p *clientAckPopper) send(ctx context.Context) ([]client.AckResult, *client.PopAnswer, error) {
	if !p.separate {
		return p.client.AckAndPop(ctx, "", p.acks, p.pop)
	}

	results, err := p.client.AckEach(ctx, "", p.acks)
	if err != nil {
		return nil, nil, err
	}
	popped, err := p.client.Pop(ctx, p.pop)
	return results, popped, err
}

func (p *clientAckPopper) close() {}
