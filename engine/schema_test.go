package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestEnginesOfTwoSchemasRunInOneProcess(t *testing.T) {
	t.Parallel()
	ctx, url := t.Context(), pgtest.New(t, pgtest.Empty()).URL

	clients := map[string]*client.Client{}
	for _, name := range []string{"orders", "billing"} {
		config := engine.Config{DatabaseURL: url, Schema: name}
		migrated, err := config.Migrate(ctx)
		require.NoError(t, err)
		require.Zero(t, migrated.Before)
		_, err = config.Finalize(ctx)
		require.NoError(t, err)

		e, err := engine.Open(ctx, config)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, e.Close(context.Background())) })

		status, err := config.SchemaStatus(ctx)
		require.NoError(t, err)
		require.Equal(t, schema.BuildKnows, status.Database.Current)
		require.Len(t, status.Brokers, 1)

		clients[name] = e.Client()
		require.NoError(t, client.NewStream[string](e.Client(), "q").Send(ctx, name))
	}

	for name, c := range clients {
		messages := testkit.ReceiveMessages(t, c, "q", 1)
		require.Len(t, messages, 1)
		require.JSONEq(t, `"`+name+`"`, string(messages[0].Data))
	}
}

func TestInvalidSchemaIsRefused(t *testing.T) {
	t.Parallel()
	config := engine.Config{DatabaseURL: pgtest.New(t, pgtest.Empty()).URL, Schema: "Orders"}

	_, err := engine.Open(t.Context(), config)
	require.ErrorAs(t, err, new(*node.ConfigError))
	_, err = config.Migrate(t.Context())
	require.ErrorAs(t, err, new(*node.ConfigError))
}
