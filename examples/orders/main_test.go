package main

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine/enginetest"
)

func TestValidOrdersAreBilledAndShipped(t *testing.T) {
	c := enginetest.New(t).Client()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	shipped := make(chan int64, 10)
	require.NoError(t, run(ctx, c, func(o order) {
		if shipped <- o.Cents; len(shipped) == 2 {
			stop()
		}
	}))
	require.Len(t, shipped, 2)
	balance, err := c.KV(t.Context(), client.KVGet("balance", "ada"))
	require.NoError(t, err)
	require.Equal(t, "1500", string(balance[0].Value))
}
