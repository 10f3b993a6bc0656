package pg

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestMissingCatalogPrivilegesNameTheGrant(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	var emit string
	require.NoError(t, openPools(t, database.URL).pool.QueryRow(t.Context(),
		"select oid::regprocedure::text from pg_proc where prosrc = 'pg_logical_emit_message_text'").Scan(&emit))
	for _, object := range []string{
		"table pg_stat_activity", "table pg_locks", "table pg_settings", "table pg_stat_bgwriter", "function pg_xact_status",
		"function pg_lock_status", "function pg_control_system", "function pg_is_in_recovery", "function " + emit,
	} {
		t.Run(object, func(t *testing.T) {
			database.Administer(t, "revoke all on "+object+" from public")
			db := openPools(t, database.URL)
			var unfit *schema.UnfitError
			require.ErrorAs(t, db.CheckServer(t.Context()), &unfit)
			require.Contains(t, unfit.Remedy, strings.Fields(object)[1])
			database.Administer(t, strings.Split(unfit.Remedy, "`")[1])
			require.NoError(t, db.CheckServer(t.Context()))
		})
	}
}

func TestWithoutWALFunctions(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	aurora, revoked := pgtest.New(t, pgtest.On(server)), pgtest.New(t, pgtest.On(server))
	aurora.SimulateAurora(t)
	revoked.Administer(t, "revoke all on function pg_walfile_name from public")
	job := func(context.Context, pgx.Tx) error { return nil }
	for name, database := range map[string]*pgtest.Database{"aurora": aurora, "revoked": revoked} {
		t.Run(name, func(t *testing.T) {
			db := openPools(t, database.URL)
			require.NoError(t, db.CheckServer(t.Context()))
			term := Reign{StartID: uuid.New()}
			session, err := DialLeader(t.Context(), LeaderConfig{URL: database.URL, StartID: term.StartID, Lease: time.Minute, Knows: db.knows})
			require.NoError(t, err)
			defer pgconnect.Close(session.conn)
			_, _, _, err = session.TryLock(t.Context(), true)
			require.NoError(t, err)
			term.Epoch, term.Timeline, _, err = session.Bump(t.Context())
			require.NoError(t, err)
			require.NoError(t, db.Fenced(term).Do(t.Context(), job))

			lost := doubt{cause: errors.New("connection lost")}
			lost.on, _, err = askServer(t.Context(), session.conn, doubt{})
			require.NoError(t, err)
			require.NoError(t, db.pool.QueryRow(t.Context(),
				"select pg_current_xact_id()::text::bigint from pg_logical_emit_message(true, 'test', '')").Scan(&lost.xid))
			_, err = db.recover(&Flush{}, lost)
			require.NoError(t, err)

			awaitHistory := func(want History) {
				require.Eventually(t, func() bool { return db.pool.Ping(t.Context()) == nil && db.History() == want }, time.Minute, 20*time.Millisecond)
			}
			require.NoError(t, syscall.Kill(int(session.pid), syscall.SIGKILL)) // a crash that keeps the server's start time
			awaitHistory(2)
			_, err = db.recover(&Flush{}, lost)
			require.ErrorIs(t, err, ErrUnknownOutcome)

			server.Stop()
			server.Start()
			awaitHistory(3)
			require.ErrorAs(t, db.Fenced(term).Do(t.Context(), job), new(*FencedError))
		})
	}
	standby := pgtest.NewStandby(t, server)
	require.ErrorIs(t, openPools(t, aurora.On(standby.Server)).CheckServer(t.Context()), schema.ErrStandby)
}
