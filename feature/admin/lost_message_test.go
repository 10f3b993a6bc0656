package admin

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/wireid"
)

func TestTheIDOfAMessageThatARestoreHasLostNamesNoOther(t *testing.T) {
	b := setup(t)
	partition := b.partition(b.queue("q"), "p")
	b.records(partition, 0, 0, 1, past, 0)
	isFound := func(pushedAt time.Time) bool {
		id, _ := wireid.Message(pushedAt, 0, partition)
		question := DeliveryQuestion{
			Queue: "q", Group: queueMode, Partition: new("p"), TransactionID: new(uuid.UUID(id).String()),
		}
		d, err := b.reader.Delivery(t.Context(), b.tenant, question)
		require.NoError(t, err)
		return d.Message != nil
	}

	require.True(t, isFound(past))
	require.False(t, isFound(past.Add(-time.Second)))

	_, err := b.db.Pool().Exec(t.Context(), "update waggle.segment set body = null") // as retention leaves it
	require.NoError(t, err)
	require.True(t, isFound(past))
	require.False(t, isFound(past.Add(-time.Second)))
}
