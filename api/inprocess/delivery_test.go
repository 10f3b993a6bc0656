package inprocess_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/inprocess"
	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestDirectServesKeyDelivery(t *testing.T) {
	t.Parallel()
	ctx, plane := t.Context(), featuretest.New(t)
	direct := inprocess.Direct{Broker: plane.Env.Broker, Tenant: uuid.New(), MaxBytes: 100, Stopped: running}
	c, err := client.New(client.Config{Direct: direct})
	require.NoError(t, err)
	defer c.Close()

	item := client.Item{Queue: "q", Key: "k", Payload: []byte("1")}
	_, err = c.Push(ctx, []client.Item{item, item, item})
	require.NoError(t, err)

	request := client.PopRequest{Queue: "q", Group: "g", Mode: "all", Delivery: client.PerKey, PerKey: 2}
	got, err := c.Pop(ctx, request)
	require.NoError(t, err)
	require.Equal(t, client.PerKey, got.Delivery)
	require.Len(t, got.Messages, 2)

	misplaced := got.Messages[0].Ack()
	misplaced.Offset = new(int64(2))
	result, err := c.Ack(ctx, "g", misplaced)
	require.ErrorIs(t, err, client.ErrLeaseLost)
	require.False(t, result.Success, "the lease does not hold that offset")

	results, got, err := c.AckAndPop(ctx, "g", got.Completed(), request)
	require.NoError(t, err)
	require.True(t, results[0].Success && results[1].Success)
	require.Len(t, got.Messages, 1)
	require.EqualValues(t, 2, got.Messages[0].Offset)

	results, _, err = c.AckAndPop(ctx, "g", got.Completed(), client.PopRequest{Queue: "q", Group: "g"})
	require.ErrorIs(t, err, client.ErrDeliveryMismatch)
	require.NotErrorIs(t, err, client.ErrUnavailable)
	require.True(t, results[0].Success)
}

func TestDirectRefusesLargeResultsBeforeTheMigration(t *testing.T) {
	t.Parallel()
	plane := featuretest.Open(t, pgtest.New(t).URL, nil)
	direct := inprocess.Direct{Broker: plane.Env.Broker, Tenant: uuid.New(), Stopped: running}

	result := json.RawMessage(strings.Repeat("1", jobinfo.LargeValueBytes+1))
	_, err := direct.Ack(t.Context(), "g", []client.Ack{{Result: &result}})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "waggle migrate finalize")
}

// The broker is nil, so a request that passed the checks would panic.
func TestDirectChecksDeliveryParameters(t *testing.T) {
	t.Parallel()
	direct := inprocess.Direct{Stopped: running}
	for _, request := range []client.PopRequest{
		{Queue: "q", Delivery: "keys"},
		{Queue: "q", Delivery: client.PerKey, PerKey: -1},
		{Queue: "q", Delivery: client.PerKey, PerKey: 10_001},
		{Queue: "q", Delivery: client.PerMessage, Group: "g", Conflation: true},
		{Queue: "shop.low", Delivery: client.PerKey, Group: "tasks", TaskDigests: "short"},
	} {
		_, err := direct.Pop(t.Context(), request)
		require.ErrorIs(t, err, client.ErrInvalid)
	}

	_, err := direct.Ack(t.Context(), "g", []client.Ack{{Offset: new(int64(-1))}})
	require.ErrorIs(t, err, client.ErrInvalid)
}
