package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"waggle/client"
)

// waggleClientTopic does the same calls with waggle's own client.
type waggleClientTopic struct {
	*waggleTopic
	own *client.Client
}

func (t *waggleClientTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	return func(ctx context.Context, batch []message) error {
		items := make([]client.Item, len(batch))
		for i, m := range batch {
			payload := make(json.RawMessage, 0, payloadSize+2)
			payload = append(append(append(payload, '"'), m.payload...), '"')
			items[i] = client.Item{
				Queue: t.queue, Partition: strconv.Itoa(t.partition(m.key)), TransactionID: string(m.payload[:numberText]), Payload: payload,
			}
		}
		results, err := t.own.Push(ctx, items)
		for _, r := range results {
			if r.Status != client.Queued {
				return fmt.Errorf("push returned %s: %s", r.Status, r.Error)
			}
		}
		return err
	}, nil
}

func (t *waggleClientTopic) consume(ctx context.Context, _ int, handle func([][]byte)) error {
	for ctx.Err() == nil {
		got, err := t.own.Pop(ctx, client.PopRequest{Queue: t.queue, Group: "g", Mode: "all", Autopilot: true, Wait: true, Timeout: time.Second})
		if err != nil {
			return err
		}
		if got == nil {
			continue
		}
		payloads := make([][]byte, len(got.Messages))
		for i, m := range got.Messages {
			payloads[i] = m.Data[1 : len(m.Data)-1]
		}
		handle(payloads)
		results, err := t.own.AckEach(context.WithoutCancel(ctx), "g", got.CompletedPartitions())
		if err != nil {
			return err
		}
		for _, r := range results {
			if !r.Success {
				return fmt.Errorf("ack failed: %s", r.Error)
			}
		}
	}
	return nil
}

func (t *waggleClientTopic) close() { t.own.Close() }
