package pg_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func connectIn(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func openIn(t *testing.T, url, name string) *pg.DB {
	t.Helper()
	db, err := pg.Open(t.Context(), pg.Config{URL: url, Schema: name, ApplicationName: "waggle same-name"})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return db
}

func TestStatementsAreRewrittenAndValuesAreNot(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.InSchema("other"))
	const query, value = "select $1::text, 'waggle' from waggle.gate", "waggle.queue in schema waggle"

	for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
		conn := connectIn(t, database.URL+"&default_query_exec_mode="+mode)
		check := func(row pgx.Row) error {
			var echoed, name string
			require.NoError(t, row.Scan(&echoed, &name), mode)
			assert.Equal(t, []string{value, "other"}, []string{echoed, name}, mode)
			return nil
		}

		require.NoError(t, check(conn.QueryRow(t.Context(), query, value)))

		_, err := conn.Exec(t.Context(), "select from waggle.gate; select from waggle.queue")
		require.NoError(t, err, mode)

		var batch pgx.Batch
		batch.Queue(query+" limit 1", value).QueryRow(check)
		batch.Queue(query+" limit 2", value).QueryRow(check)
		require.NoError(t, conn.SendBatch(t.Context(), &batch).Close(), mode)
	}
}

func TestSchemaNamesNeedNoQuotes(t *testing.T) {
	t.Parallel()
	conn := connectIn(t, pgtest.New(t, pgtest.Empty()).URL)
	quoted, err := pg.Collect(t.Context(), conn, pgx.RowTo[string],
		"select word from pg_get_keywords() where quote_ident(word) <> word")
	require.NoError(t, err)
	require.NotEmpty(t, quoted)

	for _, word := range quoted {
		_, err := namespace.Parse(word)
		assert.Error(t, err, word)
	}
}

func TestSchemaTravelsInEveryFormOfURL(t *testing.T) {
	t.Parallel()
	name, err := namespace.Parse("other")
	require.NoError(t, err)

	for _, url := range []string{
		"", "host=h", "host=h password=", "host=h password='postgres://a?b'", "postgres://h", "postgresql://h/d?",
		"postgres://u:p?w@h/d", "postgres://h/d?sslmode=disable", "postgres://h/d?sslmode=disable&",
	} {
		found, err := pgconnect.SchemaIn(name.InURL(url))
		require.NoError(t, err, url)
		assert.Equal(t, name, found, url)

		plain, err := pgconnect.Parse(url)
		require.NoError(t, err, url)
		named, err := pgconnect.Parse(name.InURL(url))
		require.NoError(t, err, url)
		assert.Equal(t, plain.Password, named.Password, url)
		assert.Equal(t, plain.Database, named.Database, url)
		assert.Equal(t, plain.RuntimeParams, named.RuntimeParams, url)
	}

	_, err = pgconnect.Parse("postgres://h/d?waggle.schema=a%3Bb")
	require.ErrorContains(t, err, "lowercase")
}

// The two pools take turns on one backend, with the same names for their prepared statements.
func TestInstallationsShareATransactionPooler(t *testing.T) {
	t.Parallel()
	pgtest.RequirePreparedStatements(t)
	database := pgtest.New(t, pgtest.InSchema(""))
	_, err := schema.Apply(t.Context(), database.URLIn(t, "other"), schema.Options{Build: "test"})
	require.NoError(t, err)

	pooled := pgtest.NewPgBouncerWith(t, database.URL, pgtest.PreparedStatements, "default_pool_size = 1")
	pools := map[string]*pg.DB{"waggle": openIn(t, pooled, ""), "other": openIn(t, pooled, "other")}
	for range 3 {
		for name, db := range pools {
			table, err := pg.ReadValue[string](t.Context(), db, "select tableoid::regclass::text from waggle.gate")
			require.NoError(t, err)
			assert.Equal(t, name+".gate", table)
		}
	}
}

// The cluster ID selects the leader lock, the mesh and the spool files that may be replayed.
func TestCopiedSchemaGetsItsOwnIdentity(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.InSchema(""))
	original, err := openIn(t, database.URL, "").EnsureInstallation(t.Context())
	require.NoError(t, err)
	assert.NotContains(t, original.Home.SystemIdentifier, "/", "0.3.0 would take the database for a copy")

	_, err = connectIn(t, database.URL).Exec(t.Context(), "alter schema waggle rename to other")
	require.NoError(t, err)

	other := openIn(t, database.URL, "other")
	copied, err := other.EnsureInstallation(t.Context())
	require.NoError(t, err)
	assert.NotEqual(t, original.ClusterID, copied.ClusterID)
	assert.NotEqual(t, original.MeshKeys, copied.MeshKeys)
	assert.Contains(t, copied.Former, original.ClusterID)

	again, err := other.EnsureInstallation(t.Context())
	require.NoError(t, err)
	assert.Equal(t, copied.ClusterID, again.ClusterID)
}

// Both installations have a dead broker with the same name.
func TestStuckSessionsOfAnotherInstallationAreSpared(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.InSchema(""))
	urls := map[string]string{"waggle": database.URL, "other": database.URLIn(t, "other")}
	_, err := schema.Apply(t.Context(), urls["other"], schema.Options{Build: "test"})
	require.NoError(t, err)

	startID := uuid.New()
	stuck := map[string]uint32{}
	for name, url := range urls {
		conn, err := pg.Connect(t.Context(), url, "waggle b")
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })

		_, err = conn.Exec(t.Context(), `insert into waggle.broker (start_id, name, version, http, mesh,
			system_needs, system_knows, record_knows, frame_min, frame_max, seen_at)
			values ($1, 'b', '', '', '', 1, 1, 1, 1, 2, now() - interval '1 hour')`, startID)
		require.NoError(t, err)
		_, err = conn.Exec(t.Context(), "begin")
		require.NoError(t, err)
		stuck[name] = conn.PgConn().PID()
	}

	for name, url := range urls {
		db := openIn(t, url, "")
		var ended []cluster.StuckSession
		require.Eventually(t, func() bool {
			ended, err = cluster.EndStuckSessions(t.Context(), db, []uuid.UUID{startID}, 0)
			return err != nil || len(ended) > 0
		}, time.Minute, 10*time.Millisecond)

		require.NoError(t, err)
		require.Len(t, ended, 1, name)
		assert.EqualValues(t, stuck[name], ended[0].PID, name)
	}
}

func TestCopiedLeaderRowDoesNotEndTheOriginalLeader(t *testing.T) {
	t.Parallel()
	b := newLinger(t)
	b.silence()
	b.exec(`create schema copy;
		create table copy.leader as table waggle.leader;
		create table copy.leader_seen as table waggle.leader_seen`)

	ended, err := cluster.EndLeaderSession(t.Context(), openIn(t, b.url, "copy"), b.backend(), time.Second, 0)
	require.NoError(t, err)
	assert.False(t, ended)
	assert.True(t, b.end(b.backend()), "its own installation can end it")
}
