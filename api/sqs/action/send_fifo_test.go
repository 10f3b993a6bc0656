package action_test

import (
	"math/big"
	"strconv"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
)

func TestADuplicateGetsTheOriginalsID(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	for _, scope := range []string{"queue", "messageGroup"} {
		queue := scope + ".fifo"
		a.create(queue, "FifoQueue", "true", "DeduplicationScope", scope)
		original := a.send(queue, fifoMessage("a", "1"))
		require.Equal(t, original, b.send(queue, fifoMessage("a", "1")))

		sent := b.sendAll(queue,
			fifoMessage("b", "1"), fifoMessage("b", "2"), fifoMessage("c", "2"), fifoMessage("b", "2"),
			fifoMessage("b", "3"))
		require.Equal(t, sent[1].Sent, sent[3].Sent)
		require.Equal(t, scope == "queue", sent[0].MessageID == original.MessageID)
		require.Equal(t, scope == "queue", sent[2].MessageID == sent[1].MessageID)

		want := map[string]string{"a1": original.MessageID, "b2": sent[1].MessageID, "b3": sent[4].MessageID}
		if scope == "messageGroup" {
			want["b1"], want["c2"] = sent[0].MessageID, sent[2].MessageID
		}
		received := map[string]string{}
		for _, m := range a.receive(queue, 30) {
			require.NotContains(t, received, m.Body)
			require.Equal(t, m.Body, m.Attributes["MessageGroupId"]+m.Attributes["MessageDeduplicationId"])
			received[m.Body] = m.MessageID
		}
		require.Equal(t, want, received)
	}
}

func TestADeduplicationIDBelongsToOneQueueUntilItExpires(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	b.caller.Tenant = uuid.New()
	a.create("q.fifo", "FifoQueue", "true")
	b.create("q.fifo", "FifoQueue", "true")

	a.send("q.fifo", fifoMessage("a", "1"))
	b.send("q.fifo", fifoMessage("a", "1"))
	b.receiveOne("q.fifo", 30)

	age := func(seconds int) {
		const statement = "update waggle.sqs_digest set expires_at = expires_at - $1 * interval '1 second'"
		_, err := a.Env.DB.Pool().Exec(t.Context(), statement, seconds)
		require.NoError(t, err)
	}
	age(200)
	a.send("q.fifo", fifoMessage("b", "1"))
	age(101)
	renewed := a.send("q.fifo", fifoMessage("c", "1"))
	require.Equal(t, renewed.MessageID, a.send("q.fifo", fifoMessage("d", "1")).MessageID)
	require.ElementsMatch(t, []string{"a1", "c1"}, messageBodies(a.receive("q.fifo", 30)))
}

func TestRacingDuplicatesAreStoredOnce(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q.fifo", "FifoQueue", "true")

	var senders sync.WaitGroup
	ids := make([]map[string]string, 6)
	for i := range ids {
		senders.Go(func() {
			var messages []protocol.Outgoing
			for k := range 5 {
				messages = append(messages, fifoMessage("g"+strconv.Itoa(i), strconv.Itoa((i+k)%5)))
			}
			output, code := []*actor{a, b}[i%2].try(batchOf("q.fifo", messages...))
			if !assert.Empty(t, code, output) {
				return
			}

			ids[i] = map[string]string{}
			for k, sent := range output.(*protocol.SentBatch).Successful {
				ids[i][messages[k].MessageDeduplicationID] = sent.MessageID
			}
		})
	}
	senders.Wait()

	stored := map[string]string{}
	received := a.receive("q.fifo", 30)
	require.Len(t, received, 5)
	for _, m := range received {
		stored[m.Attributes["MessageDeduplicationId"]] = m.MessageID
	}
	for _, answered := range ids {
		require.Equal(t, stored, answered)
	}
}

func TestContentBasedDeduplicationUsesTheBody(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q.fifo", "FifoQueue", "true")
	message := protocol.Outgoing{MessageBody: "abc", MessageGroupID: "g"}
	require.Equal(t, "InvalidParameterValue", b.code(sendOf("q.fifo", message)))

	a.set("q.fifo", "ContentBasedDeduplication", "true")
	sent := b.sendAll("q.fifo", message, fifoMessage("g", "2"), message)
	require.Equal(t, sent[0].Sent, sent[2].Sent)

	received := a.receive("q.fifo", 30)
	require.Equal(t, []string{"abc", "g2"}, messageBodies(received))
	require.Equal(t, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
		received[0].Attributes["MessageDeduplicationId"])

	require.Equal(t, sent[0].SequenceNumber, received[0].Attributes["SequenceNumber"])
	first, _ := new(big.Int).SetString(sent[0].SequenceNumber, 10)
	second, _ := new(big.Int).SetString(sent[1].SequenceNumber, 10)
	require.Negative(t, first.Cmp(second))
}

func TestAGroupIsHeldBehindAMessageInFlight(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q.fifo", "FifoQueue", "true")
	a.sendAll("q.fifo", fifoMessage("a", "1"), fifoMessage("a", "2"), fifoMessage("a", "3"))
	batch := a.receive("q.fifo", 600)
	require.Equal(t, []string{"a1", "a2", "a3"}, messageBodies(batch))

	a.sendAll("q.fifo", fifoMessage("a", "4"), fifoMessage("b", "5"))
	require.Equal(t, "b5", b.receiveOne("q.fifo", 600).Body)

	require.Empty(t, b.remove("q.fifo", batch[1]))
	require.Empty(t, b.hide("q.fifo", batch[2], 0))
	require.Empty(t, b.receive("q.fifo", 600), "a1 is still in flight")

	require.Empty(t, a.hide("q.fifo", batch[0], 0))
	require.Equal(t, []string{"a1", "a3", "a4"}, messageBodies(b.receive("q.fifo", 600)))
}
