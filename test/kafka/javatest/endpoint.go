package javatest

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
)

// Endpoint gives a test access to waggle or Apache Kafka through franz-go.
type Endpoint struct {
	// Addresses has the host and port of every broker.
	Addresses []string
}

// Bootstrap returns the value for bootstrap.servers.
func (e Endpoint) Bootstrap() string { return strings.Join(e.Addresses, ",") }

// Client returns a client that closes when the test ends.
func (e Endpoint) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	defaults := []kgo.Opt{kgo.SeedBrokers(e.Addresses...), kgo.DisableClientMetrics()}
	client, err := kgo.NewClient(append(defaults, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// CreateTopic creates a topic with default settings.
func (e Endpoint) CreateTopic(t testing.TB, name string, partitions int32) {
	t.Helper()
	client := e.Client(t)
	defer client.Close()

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
	response, err := request.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
}

// Produce writes records and waits for their acknowledgements.
func (e Endpoint) Produce(t testing.TB, records ...*kgo.Record) {
	t.Helper()
	client := e.Client(t)
	defer client.Close()

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	require.NoError(t, client.ProduceSync(ctx, records...).FirstErr())
}

// Read returns at least the first count committed records of a topic. It fails the test after Timeout.
func (e Endpoint) Read(t testing.TB, topic string, count int) []*kgo.Record {
	t.Helper()
	client := e.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()

	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	var records []*kgo.Record
	for len(records) < count {
		fetches := client.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records arrived in %s", len(records), count, topic)
		records = append(records, fetches.Records()...)
	}
	return records
}

// ready reports whether the Metadata of every broker names all of them.
func (e Endpoint) ready(t testing.TB) bool {
	client := e.Client(t)
	defer client.Close()

	for _, seed := range client.SeedBrokers() {
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), seed)
		if err != nil || len(response.Brokers) != len(e.Addresses) {
			return false
		}
	}
	return true
}
