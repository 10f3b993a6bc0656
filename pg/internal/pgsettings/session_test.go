package pgsettings_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/internal/pgsettings"
	"waggle/pg/pgtest"
)

// connect uses no named statements, so any PgBouncer version works.
func connect(t testing.TB, url string, configure ...func(*pgx.ConnConfig)) *pgx.Conn {
	t.Helper()
	config, err := pgx.ParseConfig(url)
	require.NoError(t, err)
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	for _, change := range configure {
		change(config)
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func text(t testing.TB, q pgsettings.Querier, sql string) (value string) {
	t.Helper()
	require.NoError(t, q.QueryRow(t.Context(), sql).Scan(&value))
	return value
}

const (
	probe = `select concat_ws('|', current_setting('transaction_isolation'), current_setting('lock_timeout'), to_timestamp(0),
		interval '1 day', 'a'::bytea, 1.25::float8, quote_ident('a'), ('{NULL}'::text[])[1] is null, (1 = null) is null)`
	pinned = `read committed|0|1970-01-01 00:00:00+00|1 day|\x61|1.25|a|t|t`
)

func requirePinned(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	require.Equal(t, pinned, text(t, conn, probe), "extended protocol")
	results, err := conn.PgConn().Exec(t.Context(), probe).ReadAll()
	require.NoError(t, err)
	require.Len(t, results, 1)
	require.Equal(t, pinned, string(results[0].Rows[0][0]), "simple protocol")

	_, err = conn.Exec(t.Context(), "select 1/0")
	require.ErrorContains(t, err, "22012")
	require.NoError(t, conn.Ping(t.Context()))

	require.NoError(t, pgx.BeginTxFunc(t.Context(), conn, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		require.Equal(t, pinned, text(t, tx, probe), "explicit transaction")
		text(t, tx, "select set_config('lock_timeout', '7s', true)")
		require.Equal(t, "7s", text(t, tx, "show lock_timeout"), "the caller's local setting wins")
		return nil
	}))

	var batch pgx.Batch
	var got string
	batch.Queue("begin")
	batch.Queue(probe).QueryRow(func(row pgx.Row) error { return row.Scan(&got) })
	batch.Queue("commit")
	require.NoError(t, conn.SendBatch(t.Context(), &batch).Close())
	require.Equal(t, pinned, got, "batch")
}

func TestSettingsArePinned(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Empty())
	db.SetOddSettings(t)
	const lastQuery = "select current_query()"
	t.Run("direct connections send no preamble", func(t *testing.T) {
		conn := connect(t, db.URL, pgsettings.Configure)
		requirePinned(t, conn)
		results, err := conn.PgConn().Exec(t.Context(), lastQuery).ReadAll()
		require.NoError(t, err)
		require.Equal(t, lastQuery, string(results[0].Rows[0][0]))
	})
	t.Run("on a new backend for every transaction", func(t *testing.T) {
		conn := connect(t, pgtest.NewPgBouncerWith(t, db.URL, "server_lifetime = 0"), pgsettings.Configure)
		require.NotEqual(t, text(t, conn, "select pg_backend_pid()::text"), text(t, conn, "select pg_backend_pid()::text"))
		requirePinned(t, conn)
	})
	t.Run("without leaking to other clients", func(t *testing.T) {
		url := pgtest.NewPgBouncerWith(t, db.URL, "default_pool_size = 1")
		const all = "select pg_backend_pid() || string_agg(name || '=' || setting, ' ' order by name) from pg_settings"
		other := connect(t, url)
		before := text(t, other, all)
		requirePinned(t, connect(t, url, pgsettings.Configure))
		require.Equal(t, strings.Fields(before), strings.Fields(text(t, other, all)))
	})
	t.Run("behind a session pooler", func(t *testing.T) {
		conn := connect(t, pgtest.NewPgBouncerWith(t, db.URL, "pool_mode = session"), pgsettings.Configure)
		require.NoError(t, pgsettings.UseSession(t.Context(), conn.PgConn()))
		requirePinned(t, conn)
		for _, sql := range []string{"create table t (n int)", "create index concurrently on t (n)"} {
			_, err := conn.Exec(t.Context(), sql)
			require.NoError(t, err)
		}
	})
}

func TestTimeoutsFireBehindAPooler(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Empty())
	for name, code := range map[string]string{"statement_timeout": "57014", "transaction_timeout": "25P04"} {
		t.Run(name, func(t *testing.T) {
			conn := connect(t, pgtest.NewPgBouncer(t, db.URL), pgsettings.Configure)
			if text(t, conn, fmt.Sprintf("select concat(current_setting('%s', true))", name)) == "" {
				t.Skip("needs PostgreSQL 17")
			}
			text(t, conn, fmt.Sprintf("select set_config('%s', '1h', false)", name))
			require.NoError(t, pgsettings.Add(t.Context(), conn.PgConn(), []pgsettings.Setting{{Name: name, Value: "100ms"}}))
			_, err := conn.Exec(t.Context(), "select pg_sleep($1)", 30)
			require.ErrorContains(t, err, code)
		})
	}
}

func BenchmarkTransactionBehindAPooler(b *testing.B) {
	url := pgtest.NewPgBouncer(b, pgtest.New(b, pgtest.Empty()).URL)
	for name, conn := range map[string]*pgx.Conn{"inherited": connect(b, url), "pinned": connect(b, url, pgsettings.Configure)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				text(b, conn, "select 'a'")
			}
		})
	}
}

func TestCommitsAreAlwaysDurable(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Empty())
	for inherited, want := range map[string]string{"off": "on", "local": "local", "remote_apply": "remote_apply"} {
		conn := connect(t, db.URL, pgsettings.Configure, func(c *pgx.ConnConfig) { c.RuntimeParams["synchronous_commit"] = inherited })
		require.Equal(t, want, text(t, conn, "show synchronous_commit"))
	}
}
