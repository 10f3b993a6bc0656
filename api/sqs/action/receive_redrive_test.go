package action_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func redriveAfterTwo(target string) string {
	return `{"deadLetterTargetArn":"arn:aws:sqs:r:000000000000:` + target + `","maxReceiveCount":2}`
}

func TestAnOverdueMessageMovesWithItsIdentity(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("dead")
	a.create("q", "RedrivePolicy", redriveAfterTwo("dead"))
	a.send("q", withAttribute("n", "Number", "1"))

	original := a.receiveOne("q", 0)
	b.receiveOne("q", 0)
	require.Empty(t, a.receive("dead", 0))
	a.send("q", textMessage("next"))
	require.Equal(t, "next", b.receiveOne("q", 600).Body)

	moved := a.receiveOne("dead", 600)
	require.Equal(t, original.MessageID, moved.MessageID)
	require.Equal(t, original.Body, moved.Body)
	require.Equal(t, original.MessageAttributes, moved.MessageAttributes)
	require.Equal(t, original.Attributes["SentTimestamp"], moved.Attributes["SentTimestamp"])
	require.Equal(t, "ann", moved.Attributes["SenderId"])
	require.Equal(t, "arn:aws:sqs:r:000000000000:q", moved.Attributes["DeadLetterQueueSourceArn"])
	require.Equal(t, "InvalidParameterValue", a.hide("q", original, 0))

	var open int
	const count = "select coalesce(sum(attempt), 0) from waggle.cursor where group_id < 0"
	require.NoError(t, a.Env.DB.Pool().QueryRow(t.Context(), count).Scan(&open))
	require.Equal(t, 2, open, "the source no longer holds the moved message")
}

// A job's status and its flow take their outcome from the history.
func TestTheHistoryHasAMovedMessageAsADeadLetter(t *testing.T) {
	t.Parallel()
	a, _ := twoActors(t)
	a.create("dead")
	a.create("q", "RedrivePolicy", redriveAfterTwo("dead"))
	_, err := a.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: broker.DefaultTenant, Queue: "q", Group: "sqs", HistorySeconds: new(60),
	})
	require.NoError(t, err)

	a.send("q", textMessage("job"))
	a.receiveOne("q", 0)
	a.receiveOne("q", 0)
	require.Empty(t, a.receive("q", 0))

	var state, body string
	const ending = "select state, encode(body, 'escape') from waggle.message_history where state <> ''"
	require.NoError(t, a.Env.DB.Pool().QueryRow(t.Context(), ending).Scan(&state, &body))
	require.Equal(t, "dead_lettered", state)
	require.Contains(t, body, "moved it to the queue dead")
}

func TestMovedFIFOMessagesKeepTheirOrderAndSkipDeduplication(t *testing.T) {
	t.Parallel()
	a, _ := twoActors(t)
	a.create("dead.fifo", "FifoQueue", "true")
	a.create("q.fifo", "FifoQueue", "true", "RedrivePolicy", redriveAfterTwo("dead.fifo"))
	a.send("dead.fifo", fifoMessage("g", "1"))
	a.sendAll("q.fifo", fifoMessage("g", "1"), fifoMessage("g", "2"))
	a.receive("q.fifo", 0)
	a.receive("q.fifo", 0)
	a.send("q.fifo", fifoMessage("g", "3"))

	next := a.do(receiveOf("q.fifo", 1, 600)).(*protocol.Received).Messages
	require.Equal(t, []string{"g3"}, messageBodies(next), "a receive goes on past the messages that it moves")

	first := a.do(receiveOf("dead.fifo", 1, 600)).(*protocol.Received).Messages
	require.Empty(t, a.receive("dead.fifo", 600), "the moved messages are in the same group")
	require.Empty(t, a.hide("dead.fifo", first[0], 0))
	require.Equal(t, []string{"g1", "g1", "g2"}, messageBodies(a.receive("dead.fifo", 600)))
}

func TestAFIFOMessageThatMovesToAQueueAgainIsNoDuplicate(t *testing.T) {
	t.Parallel()
	a, _ := twoActors(t)
	a.create("dead.fifo", "FifoQueue", "true")
	a.create("q.fifo", "FifoQueue", "true", "RedrivePolicy", redriveAfterTwo("dead.fifo"))
	a.set("dead.fifo", "RedrivePolicy", redriveAfterTwo("q.fifo"))
	a.send("q.fifo", fifoMessage("g", "1"))

	for _, queue := range []string{"q.fifo", "dead.fifo", "q.fifo"} {
		a.receiveOne(queue, 0)
		a.receiveOne(queue, 0)
		require.Empty(t, a.receive(queue, 0), "the third receive moves the message")
	}
	require.Equal(t, []string{"g1"}, messageBodies(a.receive("dead.fifo", 600)))
}

func TestWithoutItsTargetAMessageStays(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("dead")
	a.create("q", "RedrivePolicy", redriveAfterTwo("dead"))
	b.receive("dead", 0)
	a.do(&protocol.DeleteQueue{Target: on("dead")})
	stranger := *a
	stranger.caller.Tenant = uuid.New()
	stranger.create("dead")

	a.send("q", textMessage("x"))
	for range 4 {
		b.receiveOne("q", 0)
	}
	require.Equal(t, "QueueDoesNotExist", a.code(&protocol.GetQueueURL{QueueName: "dead"}))

	a.create("dead")
	require.Empty(t, b.receive("q", 0))
	require.Equal(t, "x", a.receiveOne("dead", 0).Body)
}

func TestAnEncryptedMessageStaysEncryptedWhenItMoves(t *testing.T) {
	t.Parallel()
	parsed, err := seal.ParseKeys("k " + strings.Repeat("ab", 32))
	require.NoError(t, err)
	keys, err := seal.NewKeyring(parsed, uuid.Nil)
	require.NoError(t, err)
	database := pgtest.New(t, pgtest.Finalized())
	a := newActor(t, featuretest.Open(t, database.URL, keys))
	a.create("dead")
	a.create("q", "RedrivePolicy", redriveAfterTwo("dead"))
	a.configure("q", map[string]any{"encryptionEnabled": true})
	a.send("q", textMessage("secret"))
	for range 3 {
		a.receive("q", 0)
	}
	require.Equal(t, "secret", a.receiveOne("dead", 0).Body)

	var stored []byte
	const bodies = "select string_agg(body, '') from waggle.segment"
	require.NoError(t, a.Env.DB.Pool().QueryRow(t.Context(), bodies).Scan(&stored))
	require.False(t, bytes.Contains(stored, []byte("secret")))
}
