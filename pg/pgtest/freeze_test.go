package pgtest

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestFrozenServerRespondsOnlyAfterTheThaw(t *testing.T) {
	t.Parallel()
	server := NewServer(t, nil)
	conn := open(t, server.SuperURL())

	server.Freeze()
	pinged := make(chan error, 1)
	go func() { pinged <- conn.Ping(t.Context()) }()

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := pgx.Connect(ctx, server.SuperURL())
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Empty(t, pinged, "an open session is frozen too")

	server.Thaw()
	require.NoError(t, <-pinged)
}
