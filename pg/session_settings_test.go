package pg

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// What a database sets for its sessions does not matter to the one that holds the lock: it sets its own, and reads it back.
func TestLeaderSessionHasItsOwnTimeouts(t *testing.T) {
	t.Parallel()
	const lease, shortTimeout = 90 * time.Second, "1500ms"
	settings := map[string]string{"shorter than the lease": shortTimeout, "longer than the lease": "1h", "none": "0"}
	for name, setting := range settings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			database := databaseWith(t, map[string]string{
				"idle_session_timeout": setting, "statement_timeout": "20s", "idle_in_transaction_session_timeout": "20s",
			})
			var session *LeaderSession
			// Until the session has its own settings those of the database hold, which is short on a busy machine.
			require.Eventually(t, func() (opened bool) {
				var err error
				session, err = DialLeader(t.Context(), LeaderConfig{URL: database.URL, Lease: lease})
				return err == nil
			}, time.Minute, time.Millisecond)
			defer session.Close()
			for name, want := range map[string]string{
				"idle_session_timeout": "90s", "statement_timeout": "1min",
				"idle_in_transaction_session_timeout": "30s", "lock_timeout": "250ms",
			} {
				var found string
				require.NoError(t, session.conn.QueryRow(t.Context(), "select current_setting($1)", name).Scan(&found))
				require.Equal(t, want, found, name)
			}
			if setting == shortTimeout {
				awaitIdleTimeout(t, database.URL)
			}
			var one int
			require.NoError(t, session.conn.QueryRow(t.Context(), "select 1").Scan(&one))
		})
	}
}

// awaitIdleTimeout opens a session with the database's settings, and returns when the server has ended it as idle.
func awaitIdleTimeout(t *testing.T, url string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	conn, err := pgtest.Connect(ctx, url)
	require.NoError(t, err)
	defer func() { _ = conn.Close(ctx) }()

	_, err = conn.WaitForNotification(ctx)
	require.ErrorContains(t, err, "57P05")
}

// A server that waits for a broker gives up soon, whatever is set for the database.
func TestPooledConnectionsDoNotKeepLocksForABrokerThatIsGone(t *testing.T) {
	t.Parallel()
	database := databaseWith(t, map[string]string{"idle_in_transaction_session_timeout": "1h"})
	db, err := Open(t.Context(), Config{URL: database.URL})
	require.NoError(t, err)
	defer db.Close()
	for name, pool := range map[string]*pgxpool.Pool{"general": db.pool.Pool, "flushes": db.flushes.Pool, "bundles": db.bundles.Pool, "probes": db.probes.Pool} {
		wanted := map[string]string{
			"idle_in_transaction_session_timeout": "15s", "tcp_user_timeout": "15000",
			"tcp_keepalives_idle": "5", "tcp_keepalives_interval": "2", "tcp_keepalives_count": "3",
		}
		var version int
		require.NoError(t, pool.QueryRow(t.Context(), "select current_setting('server_version_num')::int").Scan(&version))
		if version >= 170000 && name == "flushes" {
			wanted["transaction_timeout"] = "30s"
		}
		for setting, want := range wanted {
			var found string
			require.NoError(t, pool.QueryRow(t.Context(), "select current_setting($1)", setting).Scan(&found))
			require.Equal(t, want, found, "%s of %s", setting, name)
		}
	}
}

// The pool that the jobs use renews its connections; the session that holds the lock is none of them.
func TestPoolRecyclingLeavesTheLeaderAlone(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	knows := Knows{System: schema.BuildKnows, Record: 1}
	db, err := Open(t.Context(), Config{URL: database.URL, Knows: knows})
	require.NoError(t, err)
	defer db.Close()
	startID := uuid.New()
	session, err := DialLeader(t.Context(), LeaderConfig{
		URL: database.URL, Name: "first", StartID: startID, Lease: 10 * time.Second, Knows: knows,
	})
	require.NoError(t, err)
	defer session.Close()
	won, _, _, err := session.TryLock(t.Context(), false)
	require.NoError(t, err)
	require.True(t, won)
	epoch, timeline, _, err := session.Bump(t.Context())
	require.NoError(t, err)
	fenced := db.Fenced(Reign{Timeline: timeline, Epoch: epoch, StartID: startID})
	pids := map[uint32]bool{}
	job := func() {
		t.Helper()
		require.NoError(t, fenced.Do(t.Context(), func(_ context.Context, tx pgx.Tx) error {
			pids[tx.Conn().PgConn().PID()] = true
			return nil
		}))
	}
	job()
	db.Pool().Reset()
	job()
	require.Len(t, pids, 2, "the pool had to open another connection")
	require.NoError(t, session.Heartbeat(t.Context()))
}

// databaseWith makes a database whose sessions begin with the given settings.
func databaseWith(t *testing.T, settings map[string]string) *pgtest.Database {
	t.Helper()
	database := pgtest.New(t)
	super, err := pgx.Connect(t.Context(), database.SuperURL)
	require.NoError(t, err)
	defer super.Close(context.Background())
	for name, value := range settings {
		_, err := super.Exec(t.Context(), "alter role "+pgtest.Role+" in database "+pgx.Identifier{database.Name}.Sanitize()+
			" set "+name+" = '"+value+"'")
		require.NoError(t, err)
	}
	return database
}
