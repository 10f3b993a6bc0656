package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine/enginetest"
)

func TestOnlyTheCommittedOrderArrives(t *testing.T) {
	broker := enginetest.New(t)
	require.NoError(t, run(t.Context(), broker.DatabaseURL))
	got, err := broker.Client().Pop(t.Context(), client.PopRequest{Queue: "orders", Batch: 10, Wait: true})
	require.NoError(t, err)
	require.Len(t, got.Messages, 1)
	require.JSONEq(t, `{"cents":1200}`, string(got.Messages[0].Data))
}
