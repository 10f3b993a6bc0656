package clienttest_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "waggle/test/clienttest"
)

func isWrite(r *http.Request) bool {
	return r.URL.Path == "/api/v1/kv" || r.URL.Path == "/api/v1/transaction"
}

func TestWritesWithLostResponsesCountOnce(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		network := newProxy(t, brokers[0])
		producer := q.through(network).startProducer()

		for round, mode := range []Mode{Increment, Transaction} {
			remaining := network.loseResponses(3, isWrite)
			producer.do(Command{Load: &Load{Senders: 1, To: 5, Mode: mode}})
			producer.await(round+1, Loaded)
			require.Negative(t, remaining.Load())
		}
		producer.finish()
		require.Equal(t, 10, q.counter("k0"))
		require.Equal(t, map[string][]int{"k0": {0, 1, 2, 3, 4}}, q.storedNumbers())
	})
}

// The first attempt reaches the broker only after its repeat, as it does from the socket of one that was frozen.
func TestAWriteThatArrivesLateCountsOnce(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		network := newProxy(t, brokers[0])
		producer := q.through(network).startProducer()

		for round, mode := range []Mode{Increment, Transaction} {
			delayed := network.delayNext(isWrite)
			producer.do(Command{Load: &Load{Senders: 1, To: 1, Mode: mode}})
			producer.await(round+1, Loaded)
			(<-delayed)()
		}
		producer.finish()
		require.Equal(t, 2, q.counter("k0"))
		require.Equal(t, map[string][]int{"k0": {0}}, q.storedNumbers())
	})
}

// A held event loop does not notice that the proxy has closed its connections.
func TestAWriteAfterAProxysIdleTimeoutSucceeds(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 1)
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		server := httptest.NewUnstartedServer(newProxy(t, brokers[0]))
		server.Config.IdleTimeout = 300 * time.Millisecond
		server.Start()
		defer server.Close()
		q.urls = []string{server.URL}

		producer := q.startProducer()
		for round := 1; round <= 2; round++ {
			producer.do(Command{Load: &Load{Senders: 4, To: 1, Mode: Increment}})
			producer.await(round, Loaded)
			producer.do(Command{HoldMs: 1000})
			require.Equal(t, round, producer.await(round, Received)[round-1].N)
		}
		producer.finish()
	})
}
