package node_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestOnlyStrictQueenTurnsEncryptionOnWithoutAKey(t *testing.T) {
	t.Parallel()
	encrypt := client.Configuration{Queue: "q", Options: map[string]any{"encryptionEnabled": true}}
	start := func(strict bool) *client.Client {
		m := testkit.StartCluster(t, pgtest.New(t).URL, 1, fmt.Sprint("WAGGLE_STRICT_QUEEN=", strict))[0]
		return testkit.NewClient(t, m.URL)
	}

	_, err := start(true).Configure(t.Context(), encrypt)
	require.NoError(t, err)

	c := start(false)
	_, err = c.Configure(t.Context(), encrypt)
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "--encryption-keys-file")
	_, err = c.Queue(t.Context(), "q")
	require.ErrorIs(t, err, client.ErrNotFound, "the refusal creates no queue")
}
