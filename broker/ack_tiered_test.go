package broker

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
)

func (c *coldPops) letters() int { return c.number("select count(*) from waggle.dead_letter") }

func TestOnlyTheDeadLetterOfAnAckNeedsTheStore(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("p", 0, 3)
	acks := acksOf(c.pop(c.writer, request("q")), AckCompleted)
	acks[1].Status = AckDLQ

	c.store.Fail(errors.New("dial store.internal: connection refused"))
	results := c.reader.Ack(t.Context(), DefaultTenant, QueueMode, acks)
	require.True(t, results[0].Success)
	require.False(t, results[1].Success)
	require.Equal(t, fault.ObjectStoreUnavailable, results[1].Cause.Reason)
	require.NotContains(t, results[1].Error+results[1].Cause.Detail, "store.internal")
	require.Zero(t, c.committed(c.writer, "q", "p", QueueMode))
	require.Zero(t, c.letters())

	pushed := c.reader.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 1), item("q", "p", 3)})
	require.Equal(t, Duplicate, pushed[0].Status)
	require.Equal(t, Queued, pushed[1].Status)

	c.store.Fail(nil)
	require.True(t, c.send(c.reader, acks...)[1].DLQ)
	require.Equal(t, 1, c.number("select count(*) from waggle.dead_letter where transaction_id = 'txn-1'"))
}

func TestAnAckDownloadsWithoutLocksAndAfterItsCompletions(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, map[string]any{"encryptionEnabled": true})
	for _, partition := range []string{"a", "b", "c"} {
		c.pushTiered(partition, 0, 1)
	}
	req := request("q")
	req.Partitions = 3
	acks := acksOf(c.pop(c.writer, req), AckDLQ)
	acks[2].Status = AckCompleted

	c.duringDownload(func() { c.reader.Ack(t.Context(), DefaultTenant, QueueMode, acks) }, func() {
		const completed = "select count(*) filter (where committed = 0) from (table waggle.cursor for update nowait) c"
		require.Equal(t, 1, c.number(completed))
		require.Zero(t, c.reader.slots.InUse().Queue)
		require.Zero(t, c.reader.slots.InUse().Blocking)
	})
	require.Equal(t, 2, c.number("select count(*) from waggle.dead_letter where sealed"))
}

func TestATransactionDownloadsItsDeadLettersWhileItHoldsNothing(t *testing.T) {
	t.Parallel()
	c := newColdPops(t, nil)
	c.pushTiered("a", 0, 1)
	c.pushTiered("b", 0, 1)
	req := request("q")
	req.Partitions = 2
	operations := []Operation{{Push: new(item("q", "a", 1))}}
	for _, ack := range acksOf(c.pop(c.writer, req), AckDLQ) {
		operations = append(operations, Operation{Ack: &ack, Group: QueueMode})
	}

	c.store.Fail(errors.New("connection refused"))
	_, err := c.transact(c.reader, operations...)
	require.Equal(t, fault.ObjectStoreUnavailable, CauseOf(err).Reason)
	require.Zero(t, c.letters())

	c.duringDownload(func() { _, err = c.transact(c.reader, operations...) }, func() {
		require.Zero(t, c.reader.commits.AdmittedBytes())
		require.Zero(t, c.reader.slots.InUse().Transaction)
		c.push(c.reader, "q", "a", 2, 3)
	})
	require.NoError(t, err)
	require.Equal(t, 2, c.letters())
}
