package worker_test

import (
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func aKeylessItemIsStoredOnce(f *fixture) {
	stream := client.NewStream[int](f.client, f.Name())
	require.NoError(f, stream.Send(f.Context(), 1, client.WithTransactionID("order-1")))

	item, err := stream.Item(f.Context(), 1, client.WithTransactionID("order-1"))
	require.NoError(f, err)
	renamed, err := stream.Item(f.Context(), 1)
	require.NoError(f, err)
	renamed.TransactionID = "order-1"

	for _, item := range []client.Item{item, renamed} {
		items := []client.Item{item}
		_, err = f.client.Transact(f.Context(), client.Transaction{Push: items})
		require.ErrorIs(f, err, client.ErrDuplicate)

		results, err := f.client.Push(f.Context(), items)
		require.NoError(f, err)
		require.Equal(f, client.Duplicate, results[0].Status)

		require.NoError(f, stream.SendItems(f.Context(), items...))
		require.Equal(f, item, items[0], "the caller's item is unchanged")
	}

	popped, err := f.client.Pop(f.Context(), client.PopRequest{Queue: f.Name(), Partitions: -1})
	require.NoError(f, err)
	require.Len(f, popped.Messages, 1)
	require.Equal(f, "6", popped.Partition, "release 0.3.0 sends this ID there")
	require.Equal(f, popped.Partition, client.TimerAfter("", time.Hour, item).Partition)

	item.Key = "k"
	require.Empty(f, client.TimerAfter("", time.Hour, item).Partition, "a key takes precedence")
	byHand := client.Item{Queue: f.Name(), TransactionID: "order-1"}
	require.Empty(f, client.TimerAfter("", time.Hour, byHand).Partition, "other items keep the default partition")
}
