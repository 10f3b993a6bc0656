package clienttest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "waggle/test/clienttest"
)

func TestAHandleSparesALaterJobWithItsID(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		producer := q.startProducer()
		reminder := Message{ID: "remind-7", DelayMs: longLeaseMs}
		old := q.submit(producer, reminder)
		producer.ask(Command{Cancel: old}, Answered)
		next := q.submit(producer, reminder)

		for _, command := range []Command{{Status: old}, {Cancel: old}, {Wait: old}} {
			require.Equal(t, "cancelled", producer.ask(command, Answered).State)
		}
		require.Equal(t, "delayed", producer.ask(Command{Status: next}, Answered).State)
		producer.finish()
	})
}
