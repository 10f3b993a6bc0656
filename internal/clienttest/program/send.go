package main

import (
	"context"
	"math/big"
	"strconv"
	"sync"

	"waggle/client"
	"waggle/internal/clienttest"
)

func (p *program) send(ctx context.Context, m clienttest.Message) {
	options := []client.SendOption{
		client.WithTransactionID(m.ID),
		client.WithKey(m.Key),
		client.WithSchemaVersion(m.SchemaVersion),
		client.WithDelay(milliseconds(m.DelayMs)),
	}
	for name, value := range m.Headers {
		options = append(options, client.WithHeader(name, value))
	}

	var err error
	switch {
	case m.Bytes != nil:
		err = p.bytes.Send(ctx, m.Bytes, options...)
	case m.Integer != "":
		integer, _ := new(big.Int).SetString(m.Integer, 10) // an invalid one is sent as null
		err = p.values.Send(ctx, map[string]*big.Int{"n": integer}, options...)
	default:
		err = p.values.Send(ctx, m.JSON, options...)
	}

	if err != nil {
		report(clienttest.Event{Kind: clienttest.Failed, ID: m.ID, Error: errorName(err)})
		return
	}
	report(clienttest.Event{Kind: clienttest.Sent, ID: m.ID})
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
