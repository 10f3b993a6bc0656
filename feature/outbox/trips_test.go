package outbox_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
)

func TestABatchTakesThreeRoundTrips(t *testing.T) {
	t.Parallel()
	f := newFixture(t, builtInTable)
	tap := wiretap.New(t, f.plane.URL)
	f.relay.Env = featuretest.Open(t, tap.URL(), nil).Env
	f.relay.Table.DB = f.relay.Env.DB
	f.newTerm()
	f.insert("1")
	require.Equal(t, []string{"1"}, f.poll())

	f.insert("2", "3")
	tap.Take()
	require.Equal(t, []string{"2", "3"}, f.poll())
	trips := tap.Take().With("pending", "flush_append", "builtin_take", "commit")
	require.Len(t, trips, 3, trips.Summary())
}
