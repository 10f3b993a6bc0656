package host_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector/host/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestIdempotencyKeysAreLockedInSortedOrder(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	low, high := store.Digest{1}, store.Digest{2}
	const insert = "insert into waggle.source_key values ($1, now() + interval '1 hour')"
	peer := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, peer, "begin; set local lock_timeout = '1ms'")
	testkit.RunSQL(t, peer, insert, low)

	var fresh []store.Digest
	conn := testkit.ConnectTo(t, plane.URL)
	done := make(chan error, 1)
	go func() {
		var err error
		fresh, err = store.Record(t.Context(), conn, []store.Digest{high, low}, time.Hour)
		done <- err
	}()
	pgtest.AwaitBlocked(t, plane.URL, peer.PgConn().PID())

	// The batch waits for the low key and does not hold the high one, so the peer can finish without a deadlock.
	testkit.RunSQL(t, peer, insert, high)
	testkit.RunSQL(t, peer, "commit")
	require.NoError(t, <-done)
	require.Empty(t, fresh)
}
