package outbox_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/outbox"
)

func TestOptionsThatTheTableCannotHoldAreRejected(t *testing.T) {
	t.Parallel()
	stream := outbox.NewStream[int]("q")

	for _, option := range []client.SendOption{
		client.WithPartition("p"), client.WithTransactionID("not a UUID"), client.WithDelay(1),
	} {
		require.ErrorIs(t, stream.Send(t.Context(), nil, 1, option), client.ErrInvalid)
		require.ErrorIs(t, stream.SendSQL(t.Context(), nil, 1, option), client.ErrInvalid)
	}
}

func TestInvalidSchemaIsRejected(t *testing.T) {
	t.Parallel()
	stream := outbox.NewStream[int]("q").InSchema("a; drop table b")

	require.ErrorIs(t, stream.Send(t.Context(), nil, 1), client.ErrInvalid)
	require.ErrorIs(t, stream.SendSQL(t.Context(), nil, 1), client.ErrInvalid)
}
