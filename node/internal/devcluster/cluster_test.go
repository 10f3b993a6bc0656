package devcluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
)

func TestAStopDuringARestartOfPostgreSQLIsNoFailure(t *testing.T) {
	t.Parallel()
	postgres, err := local.Start(t.Context(), local.Options{Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	require.NoError(t, postgres.Stop(t.Context()))
	d := &Cluster{postgres: postgres, config: Config{DatabaseError: func(cause error) error { return cause }}}
	require.ErrorContains(t, d.watch(t.Context()), "stopped by another process")
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for range 50 { // both have ended, and a select takes either
		require.NoError(t, d.watch(stopped))
	}
}
