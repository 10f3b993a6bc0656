package kafka_test

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
)

func TestARequestIsNotServedIfItsTokenExpiresBeforeItsTurn(t *testing.T) {
	t.Parallel()
	fetch, produce := &kmsg.FetchRequest{Version: 4}, connProduce(1)
	pipeline := append(append(connFrame(fetch), connFrame(produce)...), connFrame(fetch)...)

	// On a busy machine the token may expire before the requests are read. Then a longer one is tried.
	var server *stubServer
	var conn *kafkatest.Conn
	var expiry time.Time
	for lifetime := 200 * time.Millisecond; server == nil || len(server.started) < 3; lifetime *= 2 {
		require.Less(t, lifetime, time.Minute)
		server = newStubServer(t, saslConfig())
		conn, expiry = server.dial(), time.Now().Add(lifetime)
		claims := jwt.MapClaims{"role": "admin", "tenant": saslOwn, "exp": float64(expiry.UnixMilli()) / 1000}
		if saslLogin(conn, "u", saslSign(t, claims)).ErrorCode != 0 {
			continue
		}

		connWrite(t, conn, pipeline)
		testkit.Eventually(t, "the requests have been read", func() bool {
			return len(server.started) == 3 || time.Now().After(expiry)
		})
	}
	testkit.AwaitTime(expiry.Add(5 * time.Millisecond))

	for range 3 {
		server.next().respond()
	}
	conn.Receive(fetch)
	conn.Receive(produce) // its records were appended on arrival
	conn.RequireClosed()

	require.NoError(t, conn.Close())
	server.awaitClosed("authentication", 1)
}
