package clienttest_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

// Building the release takes longer than all scenarios, so this test needs the path of its binary.
func TestClientsFailClearlyOnRelease030(t *testing.T) {
	scenario(t)
	binary := os.Getenv("WAGGLE_TEST_RELEASE_030")
	if binary == "" {
		t.Skip("set WAGGLE_TEST_RELEASE_030 to a binary of release 0.3.0; deploy/test/releases names its commit")
	}

	broker := testkit.NewMember(t, "old", pgtest.New(t, pgtest.Empty()).URL)
	broker.Build = binary
	broker.Restart(t)

	eachQueue(t, testkit.Cluster{broker}, func(t *testing.T, q *queue) {
		requireModeRefusal(t, q)
		q.startWorker(Worker{Delivery: "partition", Filter: "@.key == 'a'"}).requireRefusal("UnsupportedError")

		sends := q.sibling("sends")
		producer := sends.startProducer()
		producer.do(Command{Send: &Message{ID: "plain", Key: "a", Integer: "9007199254740993"}})
		producer.do(Command{Send: &Message{ID: "binary", Bytes: []byte{0xff}}})
		producer.await(1, Sent, "plain")
		require.Equal(t, "UnsupportedError", producer.await(1, Failed, "binary")[0].Error)
		require.Equal(t, []string{`{"n":9007199254740993}`}, payloadsOf(sends.stored()))

		producer.do(Command{Send: &Message{ID: "delayed", JSON: json.RawMessage(`1`), DelayMs: 60_000}})
		require.Equal(t, "UnsupportedError", producer.await(1, Failed, "delayed")[0].Error)
	})
}
