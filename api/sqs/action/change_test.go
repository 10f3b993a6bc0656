package action_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker/wireid"
)

func TestHandlesOfAStandardQueue(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.send("q", textMessage("x"))

	superseded := a.receiveOne("q", 0)
	current := b.receiveOne("q", 600)
	require.Empty(t, a.hide("q", superseded, 0))
	require.Empty(t, a.remove("q", superseded))
	require.Empty(t, a.receive("q", 600))
	require.Empty(t, a.hide("q", current, 0), "the superseded handle has deleted nothing")

	expired := a.receiveOne("q", 0)
	require.Empty(t, a.hide("q", expired, 600))
	require.Empty(t, b.receive("q", 0))
	require.Empty(t, a.hide("q", expired, 0))
	b.receive("q", 0) // the expiry is stored
	expired = a.receiveOne("q", 600)
	require.Empty(t, a.hide("q", expired, 0))
	require.Empty(t, b.remove("q", expired))
	require.Empty(t, a.receive("q", 0))

	require.Empty(t, a.remove("q", expired))
	require.Equal(t, "InvalidParameterValue", a.hide("q", expired, 0))
}

func TestHandlesOfAFIFOQueue(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q.fifo", "FifoQueue", "true")
	a.send("q.fifo", fifoMessage("g", "1"))

	old := a.receiveOne("q.fifo", 0)
	require.Equal(t, "InvalidParameterValue", b.remove("q.fifo", old))
	require.Equal(t, "InvalidParameterValue", b.hide("q.fifo", old, 600))

	current := b.receiveOne("q.fifo", 600)
	require.Equal(t, "InvalidParameterValue", a.remove("q.fifo", old))
	require.Equal(t, "InvalidParameterValue", a.hide("q.fifo", old, 0))

	require.Empty(t, a.remove("q.fifo", current))
	require.Empty(t, b.remove("q.fifo", current))
	require.Equal(t, "InvalidParameterValue", b.hide("q.fifo", current, 0))
}

func TestAHandleWorksOnlyInItsOwnQueue(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.create("other")
	a.send("q", textMessage("x"))
	m := b.receiveOne("q", 600)

	require.Equal(t, "ReceiptHandleIsInvalid", a.remove("other", m))
	require.Equal(t, "ReceiptHandleIsInvalid", a.remove("q", protocol.Message{ReceiptHandle: "made up"}))
	require.Equal(t, "MissingParameter", a.remove("q", protocol.Message{}))
	stranger := *a
	stranger.caller.Tenant = uuid.New()
	stranger.create("q")
	require.Equal(t, "ReceiptHandleIsInvalid", stranger.remove("q", m))
	require.Equal(t, "ReceiptHandleIsInvalid", stranger.hide("q", m, 0))
	require.Empty(t, a.hide("q", m, 600))

	a.do(&protocol.DeleteQueue{Target: on("q")})
	a.create("q")
	a.send("q", textMessage("y"))
	newer := a.receiveOne("q", 600)
	require.Equal(t, "ReceiptHandleIsInvalid", b.remove("q", m), "b has cached the deleted queue")

	a.do(&protocol.DeleteQueue{Target: on("q")})
	a.create("q")
	require.Equal(t, "ReceiptHandleIsInvalid", a.remove("q", newer))
	a.send("q", textMessage("z"))
	require.Empty(t, b.remove("q", a.receiveOne("q", 600)), "b has again cached a deleted queue")
}

func TestChangesInABatchSucceedOrFailAlone(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q")
	a.sendAll("q", textMessage("a"), textMessage("b"), textMessage("c"))
	m := a.receive("q", 600)

	changed := b.do(&protocol.ChangeMessageVisibilityBatch{Target: on("q"), Entries: []protocol.VisibilityEntry{
		{ID: "zero", ReceiptHandle: m[1].ReceiptHandle},
		{ID: "long", ReceiptHandle: m[0].ReceiptHandle, VisibilityTimeout: new(int64(43201))},
		{ID: "bad", ReceiptHandle: "x"},
	}}).(*protocol.ChangedBatch)
	require.Equal(t, []protocol.ChangedEntry{{ID: "zero"}}, changed.Successful)
	require.Equal(t, "InvalidParameterValue", changed.Failed[0].Code)
	require.Equal(t, "ReceiptHandleIsInvalid", changed.Failed[1].Code)

	deleted := b.do(&protocol.DeleteMessageBatch{Target: on("q"), Entries: []protocol.DeleteEntry{
		{ID: "bad", ReceiptHandle: "x"}, {ID: "c", ReceiptHandle: m[2].ReceiptHandle},
	}}).(*protocol.ChangedBatch)
	require.Equal(t, []protocol.ChangedEntry{{ID: "c"}}, deleted.Successful)

	require.Empty(t, a.hide("q", m[0], 0))
	require.Equal(t, []string{"a", "b"}, messageBodies(a.receive("q", 600)))
}

func TestVisibilityEndsWithinTwelveHoursOfTheReceive(t *testing.T) {
	t.Parallel()
	a, _ := twoActors(t)
	a.create("q")
	a.send("q", textMessage("x"))
	m := a.receiveOne("q", 600)

	ids, err := wireid.NewCodec([]byte("key")) // as in featuretest
	require.NoError(t, err)
	receipt, ok := ids.OpenHandle(m.ReceiptHandle)
	require.True(t, ok)
	receipt.ReceivedAt -= time.Hour.Milliseconds()
	m.ReceiptHandle = ids.Handle(receipt)

	require.Equal(t, "InvalidParameterValue", a.hide("q", m, 11*3600+2))
	require.Empty(t, a.hide("q", m, 10*3600))
}
