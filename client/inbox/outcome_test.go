package inbox_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/inbox"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

func TestAHandlerChoosesWhatHappensToItsRow(t *testing.T) {
	t.Parallel()
	const postponed = `state = 'pending' and scheduled_at > now() + interval '50 minutes' and `
	cases := map[string]error{
		postponed + `attempt = 1`:        worker.RetryAfter(time.Hour, nil),
		postponed + `attempt = 0`:        worker.Snooze(time.Hour),
		`state = 'dead' and attempt = 1`: worker.DeadLetter(nil),
	}

	conn := newInbox(t)
	for condition, result := range cases {
		testkit.RunSQL(t, conn, `delete from inbox`)
		fill(t, conn, "1")
		called := make(chan struct{}, 1)
		stop := startWorker(t, conn, inbox.Config{}, func(context.Context, *sql.Tx) error {
			called <- struct{}{}
			return result
		})
		<-called
		stop()

		var holds bool
		require.NoError(t, conn.QueryRow(t.Context(), `select `+condition+` from inbox`).Scan(&holds))
		require.True(t, holds, condition)
	}
}

func TestAHandlerThatAStopCancelsUsesNoAttempt(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1")

	called := make(chan struct{})
	stop := startWorker(t, conn, inbox.Config{Lease: 4 * time.Second}, func(ctx context.Context, _ *sql.Tx) error {
		close(called)
		<-ctx.Done()
		return ctx.Err()
	})
	<-called
	stop()

	var row string
	require.NoError(t, conn.QueryRow(t.Context(), `select state || ' ' || attempt from inbox`).Scan(&row))
	require.Equal(t, "pending 0", row)
}

func TestTheErrorOfAPayloadThatDoesNotDecodeDoesNotQuoteIt(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1")
	testkit.RunSQL(t, conn, `update inbox set payload = '4711.5'`)
	defer startWorker(t, conn, inbox.Config{}, func(context.Context, *sql.Tx) error { return nil })()

	var stored string
	require.Eventually(t, func() bool {
		return conn.QueryRow(t.Context(), `select last_error from inbox where state = 'dead'`).Scan(&stored) == nil
	}, testkit.Timeout, 10*time.Millisecond)
	require.Contains(t, stored, "into Go type int")
	require.NotContains(t, stored, "4711")
}
