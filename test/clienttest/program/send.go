package main

import (
	"context"
	"math/big"
	"strconv"
	"sync"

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
	report(clienttest.Event{Kind: clienttest.First})

	var senders sync.WaitGroup
	for i := range load.Senders {
		senders.Go(func() { p.sendNumbers(ctx, "k"+strconv.Itoa(i), load) })
	}
	senders.Wait()

	report(clienttest.Event{Kind: clienttest.Loaded})
}

func (p *program) sendNumbers(ctx context.Context, key string, load clienttest.Load) {
	type numbered struct {
		N       int    `json:"n"`
		Padding string `json:"padding"`
	}

	for n := load.From; n < load.To && !p.loadEnded.Load(); n++ {
		if err := p.values.Send(ctx, numbered{n, load.Padding}, client.WithKey(key)); err != nil {
			report(clienttest.Event{Kind: clienttest.Failed, Key: key, Error: errorName(err)})
			return
		}
		if p.Measure == 0 {
			report(clienttest.Event{Kind: clienttest.Sent, Key: key, N: n})
		}
	}
}
