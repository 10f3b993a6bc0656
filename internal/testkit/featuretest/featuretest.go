// Package featuretest runs a data plane inside the test process, for the tests of features.
//
//	plane := featuretest.New(t)
//	store := kv.New(plane.Env, 1000)
//
// Nothing runs in the background: there is no HTTP server, mesh or leader, so a test decides when each step happens.
package featuretest

import (
	"context"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/wireid"
	"waggle/feature"
	"waggle/internal/domain/switches"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// Plane is a data plane on a real database. It closes when its test ends.
type Plane struct {
	// Env is what a feature's constructor takes.
	Env feature.Env
	// URL is the address of the database.
	URL string
}

// New starts a data plane without encryption on a new, finalized database.
func New(t testing.TB, options ...pgtest.Option) *Plane {
	t.Helper()
	database := pgtest.New(t, append([]pgtest.Option{pgtest.Finalized()}, options...)...)
	return Open(t, database.URL, nil)
}

// Open starts a data plane on an existing database, for example as a second broker or behind a pgtest.Proxy. keys is
// nil for a broker without encryption.
func Open(t testing.TB, url string, keys *seal.Keyring, changes ...func(*broker.Config)) *Plane {
	t.Helper()
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(t.Context(), pg.Config{URL: url, MaxConns: 16, Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	_, err = db.SchemaVersion(t.Context())
	require.NoError(t, err)

	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(t, err)
	logger, registry := zap.NewNop(), prometheus.NewRegistry()
	config := broker.Config{DB: db, IDs: ids, Keys: keys, Logger: logger, Registerer: registry}
	for _, change := range changes {
		change(&config)
	}
	plane := broker.New(config)
	t.Cleanup(plane.Close)

	return &Plane{URL: url, Env: feature.Env{
		DB:         db,
		Broker:     plane,
		Keys:       keys,
		Switches:   &board{},
		Logger:     logger,
		Registerer: registry,
		Rate:       200_000,
	}}
}

// Consume pops and acknowledges everything that a tenant's queue holds now. It returns the payloads, in order within
// each partition.
func (p *Plane) Consume(t testing.TB, tenant uuid.UUID, queue string) []string {
	t.Helper()
	request := broker.PopRequest{Tenant: tenant, Queue: queue, Batch: 10_000, Partitions: 64, AutoAck: true}
	var payloads []string
	for {
		answer, err := p.Env.Broker.Pop(t.Context(), request)
		require.NoError(t, err)
		if answer == nil {
			return payloads
		}

		before := len(payloads)
		for _, part := range answer.Parts {
			for i := range part.Messages {
				payloads = append(payloads, string(part.Messages[i].Payload))
			}
		}
		answer.Release()
		if len(payloads) == before {
			return payloads
		}
	}
}

// board holds the switches in memory.
type board struct {
	mu sync.Mutex // guards on
	on switches.Set
}

func (b *board) Current() switches.Set {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.on
}

func (b *board) Change(_ context.Context, on, off switches.Set) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.on = (b.on | on) &^ off
	return nil
}
