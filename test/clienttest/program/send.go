package main

import (
	"context"
	"encoding/json"
	"math/big"
	"strconv"
	"sync"
	"time"

	"waggle/client"
	"waggle/test/clienttest"
)

func optionsOf(m clienttest.Message) []client.SendOption {
	options := []client.SendOption{
		client.WithTransactionID(m.ID),
		client.WithKey(m.Key),
		client.WithSchemaVersion(m.SchemaVersion),
		client.WithDelay(milliseconds(m.DelayMs)),
	}
	for name, value := range m.Headers {
		options = append(options, client.WithHeader(name, value))
	}
	return options
}

// valueOf returns the payload of a message without Bytes.
func valueOf(m clienttest.Message) any {
	if m.Integer == "" {
		return m.JSON
	}
	integer, _ := new(big.Int).SetString(m.Integer, 10) // an invalid one is sent as null
	return map[string]*big.Int{"n": integer}
}

func (p *program) send(ctx context.Context, m clienttest.Message) {
	var err error
	if m.Bytes != nil {
		err = p.bytes.Send(ctx, m.Bytes, optionsOf(m)...)
	} else {
		err = p.values.Send(ctx, valueOf(m), optionsOf(m)...)
	}
	reportOrFail(clienttest.Event{Kind: clienttest.Sent, ID: m.ID}, err)
}

func (p *program) load(ctx context.Context, load clienttest.Load) {
	var senders sync.WaitGroup
	for i := range load.Senders {
		senders.Go(func() { p.sendNumbers(ctx, "k"+strconv.Itoa(i), load) })
	}
	senders.Wait()

	report(clienttest.Event{Kind: clienttest.Loaded})
}

// numbered is the payload of a load.
type numbered struct {
	N       int    `json:"n"`
	Padding string `json:"padding"`
}

func (p *program) sendNumbers(ctx context.Context, key string, load clienttest.Load) {
	for n := load.From; n < load.To && !p.loadEnded.Load(); n++ {
		began := time.Now()
		if err := p.takeStep(ctx, load.Mode, key, numbered{n, load.Padding}); err != nil {
			report(clienttest.Event{Kind: clienttest.Failed, Key: key, Error: errorName(err)})
			return
		}
		report(clienttest.Event{Kind: clienttest.Sent, Key: key, N: n, TookMs: time.Since(began).Seconds() * 1e3})
		time.Sleep(milliseconds(load.IntervalMs))
	}
}

func (p *program) takeStep(ctx context.Context, mode clienttest.Mode, key string, payload numbered) error {
	switch mode {
	case clienttest.Increment:
		_, err := p.client.KV(ctx, client.KVIncr(p.Queue, key, 1))
		return err
	case clienttest.Transaction:
		return p.sendAndIncrement(ctx, key, payload)
	}

	if p.SendTimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(p.SendTimeoutMs))
		defer cancel()
	}
	return p.values.Send(ctx, payload, client.WithKey(key))
}

func (p *program) sendAndIncrement(ctx context.Context, key string, payload numbered) error {
	item, err := p.values.Item(ctx, payload, client.WithKey(key))
	if err != nil {
		return err
	}

	increment := client.KVIncr(p.Queue, key, 1)
	_, err = p.client.Transact(ctx, client.Transaction{Push: []client.Item{item}, KV: []client.KVOp{increment}})
	return err
}

// holdAndIncrement only sleeps, because Go has no event loop to hold.
func (p *program) holdAndIncrement(ctx context.Context, hold time.Duration) {
	time.Sleep(hold)

	event := clienttest.Event{Kind: clienttest.Received}
	results, err := p.client.KV(ctx, client.KVIncr(p.Queue, "held", 1))
	if err == nil {
		err = json.Unmarshal(results[0].Value, &event.N)
	}
	reportOrFail(event, err)
}
