package inbox_test

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/inbox"
	"waggle/internal/testkit"
)

// startWorker processes the source "s". The returned function stops the worker and waits for it.
func startWorker(
	t *testing.T,
	conn *pgx.Conn,
	config inbox.Config,
	handle func(context.Context, *sql.Tx) error,
) func() {
	config.Source = "s"
	config.PollInterval = time.Millisecond
	config.Logger = slog.New(slog.DiscardHandler)
	db := stdlib.OpenDB(*conn.Config())
	ctx, cancel := context.WithCancel(t.Context())

	done := make(chan error, 1)
	go func() {
		done <- inbox.Run(ctx, db, config, func(ctx context.Context, tx *sql.Tx, _ inbox.Message[int]) error {
			return handle(ctx, tx)
		})
	}()
	return func() {
		cancel()
		require.NoError(t, <-done)
		require.NoError(t, db.Close())
	}
}

func TestTheWritesOfAReplacedClaimAreRolledBack(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1")
	testkit.RunSQL(t, conn, `create table effect ()`)

	written, replaced := make(chan error, 1), make(chan struct{})
	stop := startWorker(t, conn, inbox.Config{Lease: time.Hour}, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `insert into effect default values`)
		written <- err
		<-replaced
		return nil
	})
	require.NoError(t, <-written)
	testkit.RunSQL(t, conn, `update inbox set claim_token = gen_random_uuid()`)
	close(replaced)
	stop()

	var effects int
	require.NoError(t, conn.QueryRow(t.Context(), `select count(*) from effect`).Scan(&effects))
	require.Zero(t, effects)
}

func TestAClaimIsRenewedAndItsLossCancelsTheHandler(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1")
	// The trigger counts the leases and makes them long, so that a late renewal does not lose the claim.
	testkit.RunSQL(t, conn, `alter table inbox add column leases int default 0;
		create function prolong() returns trigger language plpgsql as $$ begin
			new.lease_expires_at = now() + interval '1 day'; new.leases = old.leases + 1; return new;
		end $$;
		create trigger prolong before update on inbox for each row execute function prolong()`)

	cause := make(chan error, 1)
	config := inbox.Config{Lease: 30 * time.Millisecond}
	defer startWorker(t, conn, config, func(ctx context.Context, _ *sql.Tx) error {
		ctx, cancel := context.WithTimeout(ctx, testkit.Timeout)
		defer cancel()
		<-ctx.Done()
		cause <- context.Cause(ctx)
		return ctx.Err()
	})()
	testkit.AwaitSQL(t, conn, `leases > 2 from inbox`)

	testkit.RunSQL(t, conn, `update inbox set claim_token = gen_random_uuid()`)
	require.ErrorIs(t, <-cause, client.ErrLeaseLost)
}

func TestARowIsDeadAfterItsLastAttempt(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "abandoned", "failing")
	testkit.RunSQL(t, conn, `update inbox set state = 'processing', lease_expires_at = now(), attempt = 1
		where idempotency_key = 'abandoned'`)

	config := inbox.Config{Lease: time.Hour, MaxAttempts: 2, RetryDelay: time.Millisecond}
	defer startWorker(t, conn, config, func(context.Context, *sql.Tx) error { return errors.New("failure") })()
	testkit.AwaitSQL(t, conn, `bool_and(state = 'dead') from inbox`)

	var outcomes []string
	const query = `select array_agg(attempt || ' ' || last_error order by created_at) from inbox`
	require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&outcomes))
	require.Equal(t, []string{"3 the claim expired on the last attempt", "2 failure"}, outcomes)
}
