package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/feature/connector"
	"waggle/internal/testkit/longtest"
)

func saslServer(t *testing.T, mechanism string) *testServer {
	server := newServer(t, kfake.EnableSASL(), kfake.Superuser(mechanism, "waggle", "secret"))
	server.connection.SecurityProtocol = "SASL_PLAINTEXT"
	server.connection.SASLMechanism = mechanism
	server.connection.SASLUsername = "waggle"
	server.connection.SASLPassword = "secret"
	return server
}

// awaitSendError sends with a timeout that ends before the library gives up, until the error contains want.
func awaitSendError(t *testing.T, sender connector.Sender, want string) {
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()

		err := sender.Send(ctx, connector.Message{})
		require.ErrorContains(c, err, want)
		require.False(c, isPermanent(err))
	}, testTimeout, time.Millisecond)
}

func TestEachSASLMechanismLogsIn(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		require.NoError(t, saslServer(t, mechanism).sender("t").Send(t.Context(), connector.Message{}))
	}
}

func TestConnectionErrorsNameTheirCause(t *testing.T) {
	t.Parallel()
	for want, arrange := range map[string]func(*testServer){
		"connection refused":            func(server *testServer) { server.Close() },
		"saslUsername and saslPassword": func(server *testServer) { server.connection.SASLPassword = "wrong" },
		"SASL_AUTHENTICATION_FAILED": func(server *testServer) {
			server.ControlKey(kmsg.SASLAuthenticate.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
				server.KeepControl()
				response := request.ResponseKind().(*kmsg.SASLAuthenticateResponse)
				response.ErrorCode = kerr.SaslAuthenticationFailed.Code
				return response, nil, true
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			server := saslServer(t, "PLAIN")
			arrange(server)

			require.ErrorContains(t, start(t, server.source("t")).failure(), want)
			awaitSendError(t, server.sender("t"), want)
		})
	}
}

func TestAMissingDestinationTopicIsNamed(t *testing.T) {
	t.Parallel()
	awaitSendError(t, newServer(t).sender("misspelled"), `"misspelled" does not exist`)
}

func TestAnUnreachableLeaderIsReported(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	c, err := newClient(server.connection)
	require.NoError(t, err)
	defer c.Close()

	leader := kgo.BrokerMetadata{NodeID: 7, Host: "advertised", Port: 9092}
	topic := kmsg.MetadataResponseTopic{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 7}}}
	c.OnBrokerConnect(leader, 0, nil, context.DeadlineExceeded)
	require.ErrorContains(t, c.checkTopic(topic), "cannot connect to Kafka at advertised:9092")

	c.OnBrokerConnect(leader, 0, nil, nil)
	require.NoError(t, c.checkTopic(topic))
}

func TestAServerThatStopsLaterIsNamed(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := newServer(t)
	sender := server.sender("t")
	require.NoError(t, sender.Send(t.Context(), connector.Message{}))
	source := start(t, server.source("t"))
	source.next()
	server.awaitCommit(1)

	server.Close()
	awaitSendError(t, sender, "connection refused")
	require.ErrorContains(t, source.failure(), "connection refused")
}
