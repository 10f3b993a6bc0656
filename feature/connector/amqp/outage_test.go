package amqp

import (
	"fmt"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/rabbittest"
	"waggle/pg/pgtest"
)

// The messages have no IDs, so a single redelivery of a stored one would show as a duplicate.
func TestRabbitMQSourceOutlastsADatabaseOutage(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	const outage, count = 2 * time.Minute, 2 * prefetch
	server := rabbittest.New(t)
	server.Start(t)
	q := declare(t, server, "quorum", amqp.Table{"x-delivery-limit": 20}) // the default since RabbitMQ 4.0
	postgres := pgtest.NewServer(t, nil)
	plane := featuretest.New(t, pgtest.On(postgres))

	q.source.Type, q.source.Queue = "rabbitmq", "q"
	h, err := host.New(t.Context(), plane.Env, &connector.File{
		Sources: map[string]*connector.Source{"s": &q.source},
		Drivers: map[string]connector.Driver{"rabbitmq": Driver},
	}, false)
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = h.Start(nil)(t.Context()) })
	t.Cleanup(running.Wait)
	status := func() client.Connector { return h.List(t.Context()).Connectors[1] } // after the built-in outbox
	q.await(t, 1, 0)

	postgres.Stop()
	var want []string
	for i := range count {
		want = append(want, fmt.Sprint(i))
		q.publish(t, amqp.Publishing{Body: []byte(want[i]), DeliveryMode: amqp.Persistent})
	}
	testkit.Eventually(t, "the status shows the outage", func() bool { return status().LastError != "" })
	for range testkit.Polls(outage, time.Second) {
		require.NotEmpty(t, status().LastError)
	}
	t.Log(status().LastError)
	postgres.Start()

	testkit.Eventually(t, "all messages are stored", func() bool { return status().Messages >= count })
	require.Equal(t, want, plane.Consume(t, broker.DefaultTenant, "q"))
	require.Empty(t, status().LastError)
	q.await(t, 1, 0)
}
