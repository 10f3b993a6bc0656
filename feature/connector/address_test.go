package connector

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector/address"
)

func TestTemplatesAreCheckedAtLoad(t *testing.T) {
	_, errs := parse([]byte(`
destinations:
  k: {type: kafka, queue: q, bootstrapServers: b, topic: "{{ aggregateType }}"}
  n: {type: nats, queue: q, servers: s, subject: "a.{{ headers.Authorization }}"}
  r: {type: rabbitmq, queue: q, url: "amqp://h", routingKey: "{{ key"}`), noVariables)

	err := errors.Join(errs...)
	require.ErrorContains(t, err, `destinations.k.topic: unknown placeholder "aggregateType"`)
	require.ErrorContains(t, err, "destinations.n.subject: the header Authorization holds credentials")
	require.ErrorContains(t, err, "destinations.r.routingKey: has {{ without }}")
}

func TestRoutingKeysWithoutPlaceholdersAreNotChecked(t *testing.T) {
	load := func(routingKey string) *Destination {
		const file = `destinations: {d: {type: rabbitmq, queue: q, url: "amqp://h", routingKey: %q}}`
		f, errs := parse(fmt.Appendf(nil, file, routingKey), noVariables)
		require.Empty(t, errs)
		return f.Destinations["d"]
	}

	for routingKey, want := range map[string]string{"": "q", "amq.{a}": "amq.{a}", "a.{topic}": "a.b\tc"} {
		d := load(routingKey)
		require.Nil(t, d.Template)
		require.Equal(t, want, d.AddressOf(Message{Topic: "b\tc"}))
	}

	got, err := load("{topic}.{{topic}}.{{ key }}").Template.Render(address.Message{Topic: "t", Key: "k"})
	require.NoError(t, err)
	require.Equal(t, "t.t.k", got)
}
