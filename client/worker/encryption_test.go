package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestAMessageThatIsSetAsideStaysEncrypted(t *testing.T) {
	t.Parallel()
	database, quiet := pgtest.New(t, pgtest.Finalized()).URL, slog.New(slog.DiscardHandler)
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: database,
		Logger:      quiet,
		Configure:   func(c *node.Config) { c.EncryptionKey = strings.Repeat("ab", 32) },
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close(context.WithoutCancel(t.Context()))) })

	c := e.Client()
	_, err = c.Configure(
		t.Context(),
		client.Configuration{Queue: "q", Options: map[string]any{"encryptionEnabled": true}},
	)
	require.NoError(t, err)
	_, err = c.Push(t.Context(), []client.Item{{Queue: "q", Payload: []byte(`"a secret"`)}})
	require.NoError(t, err)

	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	config := worker.Config{Queue: "q", Group: "g", SetAside: 1, Logger: quiet}
	failing := worker.Handle(func(context.Context, worker.Message[string]) error {
		return worker.RetryAfter(time.Millisecond, errors.New("refused"))
	})
	go func() { stopped <- worker.Run(ctx, c, config, failing) }()

	conn := testkit.ConnectTo(t, database)
	testkit.AwaitSQL(t, conn, `exists (select from waggle.dead_letter)`)
	stop()
	require.NoError(t, <-stopped)

	const count = `select count(*), count(*) filter (where position('a secret' in content) > 0)
		from (select body as content from waggle.segment union all select payload from waggle.dead_letter) copies`
	var copies, inClear int
	require.NoError(t, conn.QueryRow(t.Context(), count).Scan(&copies, &inClear))
	require.Equal(t, 3, copies)
	require.Zero(t, inClear)
}
