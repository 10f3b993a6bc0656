package inbox_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/inbox"
	"waggle/internal/testkit"
)

func TestAStopAbandonsAHungClaimAndStrandsNoRow(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	// The claim hangs, and ignores the driver's cancellation, as on a server that is frozen for a while.
	testkit.RunSQL(t, conn, `
		create function hang() returns trigger language plpgsql as $$ begin
			loop
				begin
					perform pg_advisory_xact_lock(1);
					return new;
				exception when query_canceled then
				end;
			end loop;
		end $$;
		create trigger hang before update on inbox for each row execute function hang();
		select pg_advisory_lock(1)`)
	fill(t, conn, "1")

	stop := startWorker(t, conn, inbox.Config{Lease: time.Hour}, func(context.Context, *sql.Tx) error { return nil })
	const locks = `from pg_locks join pg_database d on d.oid = database and datname = current_database()`
	testkit.AwaitSQL(t, conn, `exists (select `+locks+` where locktype = 'advisory' and not granted)`)

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop()
	}()
	select {
	case <-stopped:
	case <-time.After(testkit.Timeout):
		t.Fatal("the worker waits for its claim")
	}

	// The table lock waits for the end of the claim's transaction.
	testkit.RunSQL(t, conn, `select pg_advisory_unlock(1); lock table inbox`)
	var untouched bool
	require.NoError(t, conn.QueryRow(t.Context(), `select bool_and(state = 'pending') from inbox`).Scan(&untouched))
	require.True(t, untouched)
}
