package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/kv"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestAWriteTakesTwoRoundTrips(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	own := newTenant(t, kv.New(featuretest.Open(t, tap.URL(), nil).Env, 100))
	own.do(put("a", "1"))
	tap.Take()

	own.do(put("a", "2"))
	// Trips without these statements prepare one, or set up a connection.
	counted := tap.Take().With("flush_gate", "lock", "read", "write", "commit")
	require.Len(t, counted, 2, counted.Summary())
}
