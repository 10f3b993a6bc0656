package pg

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestACrashIsToldFromWhatElseChangesALife(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	dedicated := pgtest.NewServer(t, nil)
	ordinary := pgtest.New(t, pgtest.On(dedicated), pgtest.Empty()).URL
	connect := func(url string) (conn *pgx.Conn) {
		t.Helper()
		require.Eventually(t, func() (there bool) {
			var err error
			conn, err = pgtest.Connect(t.Context(), url)
			return err == nil
		}, time.Minute, 10*time.Millisecond)
		t.Cleanup(func() { conn.Close(context.Background()) })
		return conn
	}
	now := func() life {
		t.Helper()
		at, _, err := askServer(t.Context(), connect(ordinary), doubt{})
		require.NoError(t, err)
		return at.life
	}
	killSession := func() {
		victim, witness := connect(ordinary), connect(ordinary)
		require.NoError(t, syscall.Kill(int(victim.PgConn().PID()), syscall.SIGKILL))
		_, err := witness.Exec(t.Context(), "select pg_sleep(60)")
		require.Error(t, err, "the server ends all sessions")
	}
	before := now()
	for _, event := range []struct {
		name    string
		happen  func()
		crashed bool
	}{
		{"nothing", func() {}, false},
		{"statistics reset", func() {
			_, err := connect(dedicated.SuperURL()).Exec(t.Context(), "select pg_stat_reset_shared('bgwriter')")
			require.NoError(t, err)
		}, false},
		{"restart in good order", func() { dedicated.Stop(); dedicated.Start() }, false},
		{"session killed", killSession, true},
		{"another session killed", killSession, true},
		{"immediate shutdown", func() { dedicated.StopImmediately(); dedicated.Start() }, true},
		{"server killed", func() { dedicated.Kill(); dedicated.Start() }, true},
		{"server killed, then restarted in good order", func() { dedicated.Kill(); dedicated.Start(); dedicated.Stop(); dedicated.Start() }, true},
	} {
		event.happen()
		after := now()
		require.Equal(t, event.crashed, before.crashed(after), "%s: %v, then %v", event.name, before, after)
		before = after
	}
}

// A logical replica that took the place of its source may have the row, and have begun fewer transactions.
func TestOnlyTheSameServerKnowsThatATransactionNeverWas(t *testing.T) {
	t.Parallel()
	db, err := Open(t.Context(), Config{URL: pgtest.New(t).URL, MaxConns: 4})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	conn, err := db.flushes.Acquire(t.Context())
	require.NoError(t, err)
	here := serverOf(conn.Conn())
	conn.Release()
	lost := doubt{xid: 1<<40 + 1000, on: here, cause: errors.New("connection lost")}
	_, err = db.recover(&Flush{}, lost)
	require.ErrorIs(t, err, errRolledBack)
	lost.on.System = "another"
	_, err = db.recover(&Flush{}, lost)
	require.ErrorIs(t, err, ErrUnknownOutcome)
	require.NotErrorIs(t, err, errRolledBack)
}

func TestFlushesWaitForAServerThatIsRestarted(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	db, err := Open(t.Context(), Config{URL: pgtest.New(t, pgtest.On(server)).URL, MaxConns: 4, Knows: Knows{System: 1000, Record: 1000}})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	flush := func() error {
		_, err := db.Flush(t.Context(), &Flush{})
		return err
	}
	// The pool pings and discards a dead connection that was idle for over a second. Holding it during a slow shutdown
	// ensures that the next flush receives it.
	stop := func() {
		held := db.flushes.AcquireAllIdle(t.Context())
		server.Stop()
		for _, conn := range held {
			conn.Release()
		}
	}
	require.NoError(t, flush())
	stop()
	require.ErrorIs(t, flush(), errRolledBack, "the connection had ended")
	done := make(chan error, 1)
	go func() { done <- flush() }()
	require.Eventually(t, func() bool { return db.away.Load() != 0 }, 30*time.Second, time.Millisecond)
	server.Start()
	require.NoError(t, <-done)

	require.NoError(t, flush(), "the connection that found the restart has not been kept")
	stop()
	require.ErrorIs(t, flush(), errRolledBack)
	awaySince := time.Now().Add(-awayPatience).UnixNano()
	db.away.Store(awaySince)
	require.Error(t, flush(), "it has been away for long")
	require.False(t, db.HasPatience())
	require.Equal(t, awaySince, db.away.Load(), "the flush has not started another wait")
	server.Start()
	require.Eventually(t, func() bool { return flush() == nil }, 30*time.Second, time.Millisecond)
}

// A session that waits for a standby ends, and its commit is known here and nowhere else: nobody may be told that it is safe.
func TestALostCommitIsNoneBeforeItsStandbysHaveIt(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	db, err := Open(t.Context(), Config{URL: pgtest.New(t, pgtest.On(server)).URL, MaxConns: 4})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	admin, err := pgtest.Connect(t.Context(), server.SuperURL())
	require.NoError(t, err)
	t.Cleanup(func() { admin.Close(context.Background()) })
	demand := func(standbys string) {
		_, err := admin.Exec(t.Context(), "alter system set synchronous_standby_names = '"+standbys+"'")
		require.NoError(t, err)
		_, err = admin.Exec(t.Context(), "select pg_reload_conf()")
		require.NoError(t, err)
	}
	conn, err := db.flushes.Acquire(t.Context())
	require.NoError(t, err)
	lost := doubt{on: serverOf(conn.Conn()), cause: errors.New("connection lost")}
	require.NoError(t, conn.QueryRow(t.Context(), "select pg_current_xact_id()::text::bigint").Scan(&lost.xid))
	conn.Release()
	demand("nobody")
	require.Eventually(t, func() bool { // the server follows a little later
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err := db.pool.Exec(ctx, "select pg_logical_emit_message(true, 'test', '')")
		return errors.Is(err, context.DeadlineExceeded)
	}, 30*time.Second, 10*time.Millisecond)
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, db.Settle(short), context.DeadlineExceeded)
	_, err = db.recover(&Flush{}, lost)
	require.ErrorIs(t, err, ErrUnknownOutcome)
	_, err = db.recover(&Flush{Relaxed: true}, lost)
	require.NoError(t, err, "leases are worth no wait")
	demand("")
	_, err = db.recover(&Flush{}, lost)
	require.NoError(t, err)
}

// Whoever empties a segment becomes its writer.
func TestWhatRetentionHasEmptiedMayBeOfALostCommit(t *testing.T) {
	t.Parallel()
	db, err := Open(t.Context(), Config{URL: pgtest.New(t).URL, MaxConns: 4})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	conn, err := db.flushes.Acquire(t.Context())
	require.NoError(t, err)
	lost := doubt{on: serverOf(conn.Conn()), cause: errors.New("connection lost")}
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	gate := tx.QueryRow(t.Context(), statement("flush_gate"), schema.BuildKnows, 1, 0)
	require.NoError(t, gate.Scan(&lost.xid, &lost.began, nil, nil, nil))
	_, err = tx.Exec(t.Context(), `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select p, 0, clock_timestamp(), 1, 1, '', '' from generate_series(1, 2) p`)
	require.NoError(t, err)
	require.NoError(t, tx.Commit(t.Context()))
	conn.Release()
	flush := &Flush{Appends: []Append{{Partition: 1}, {Partition: 2}}}
	result, err := db.recover(flush, lost)
	require.NoError(t, err)
	require.Equal(t, []AppendOutcome{Appended, Appended}, []AppendOutcome{result.Appendings[0].Outcome, result.Appendings[1].Outcome})
	_, err = db.pool.Exec(t.Context(), "update waggle.segment set body = null where partition_id = 2")
	require.NoError(t, err)
	_, err = db.recover(flush, lost)
	require.ErrorIs(t, err, ErrUnknownOutcome, "appended again, it would be there twice")
}

func TestWritesOutliveABrokenConnection(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	proxy := pgtest.NewProxy(t, database.URL)
	db, err := Open(t.Context(), Config{URL: proxy.URL(), MaxConns: 4, Knows: Knows{System: 1000, Record: 1000}})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	fired := proxy.CutOn(pgtest.BeforeServer, func(sql string) bool { return strings.Contains(sql, "-- WriteSetting") })
	require.NoError(t, db.SetPopMaintenance(t.Context(), true))
	<-fired
	fired = proxy.CutOnCommit(pgtest.BeforeAnswer)
	require.NoError(t, db.SetPopMaintenance(t.Context(), false))
	<-fired
	on, err := db.PopMaintenance(t.Context())
	require.NoError(t, err)
	require.False(t, on)
}
