package pg

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestEveryConnectionOverridesInheritedSettings(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	database.SetOddSettings(t)
	database.Migrate(t)
	db, err := Open(t.Context(), Config{URL: database.URL})
	require.NoError(t, err)
	defer db.Close()
	single, err := Connect(t.Context(), database.URL, "test")
	require.NoError(t, err)
	defer pgconnect.Close(single)
	leader, err := DialLeader(t.Context(), LeaderConfig{URL: database.URL, Lease: time.Minute})
	require.NoError(t, err)
	defer leader.Close()
	doctor, err := OpenExamination(t.Context(), database.URL)
	require.NoError(t, err)
	defer doctor.Close()

	for name, conn := range map[string]schema.Querier{
		"general": db.pool, "flush": db.flushes, "bundle": db.bundles, "probe": db.probes, "single": single, "leader": leader.conn, "doctor": doctor.conn,
	} {
		var got string
		require.NoError(t, conn.QueryRow(t.Context(), `select concat_ws('|', current_setting('transaction_isolation'), to_timestamp(0),
			current_setting('enable_indexscan'), current_setting('synchronous_commit'), current_setting('idle_session_timeout'))`).Scan(&got), name)
		own := "local|0"
		if name == "leader" {
			own = "off|1min"
		}
		require.Equal(t, "read committed|1970-01-01 00:00:00+00|on|"+own, got, name)
	}
}

func TestMigrationsAndLeaderWorkBehindASessionPooler(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	database.SetOddSettings(t)
	url := pgtest.NewPgBouncerWith(t, database.URL, "pool_mode = session")
	_, err := schema.Apply(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	leader, err := DialLeader(t.Context(), LeaderConfig{URL: url, Lease: time.Minute})
	require.NoError(t, err)
	defer leader.Close()
	var timeout string
	require.NoError(t, leader.conn.QueryRow(t.Context(), "show statement_timeout").Scan(&timeout))
	require.Equal(t, "40s", timeout)
}

func TestInstallationRefusesAnEncodingThatRejectsText(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	_, err := schema.Apply(t.Context(), database.URL+"&client_encoding=WIN1252", schema.Options{Build: "test"})
	var unfit *schema.UnfitError
	require.ErrorAs(t, err, &unfit)
	require.Contains(t, unfit.Reason, "client_encoding WIN1252")
}

func TestAppendsKeepTheirSettingsWhenPgBouncerReconnects(t *testing.T) {
	t.Parallel()
	pgtest.RequirePreparedStatements(t)
	database := pgtest.New(t)
	database.SetOddSettings(t)
	admin, err := pgtest.Connect(t.Context(), database.SuperURL)
	require.NoError(t, err)
	defer admin.Close(context.Background())
	_, err = admin.Exec(t.Context(), `alter table waggle.segment add backend int default pg_backend_pid(),
		add settings text default concat_ws('|', current_setting('transaction_isolation'), current_setting('enable_seqscan'),
			current_setting('plan_cache_mode'), current_setting('idle_in_transaction_session_timeout'),
			coalesce(current_setting('transaction_timeout', true), '30s'))`)
	require.NoError(t, err)
	segment := Append{Format: 1, Known: -1, Count: 1, Size: 1, IDs: make([]byte, 16), Body: []byte{0}}
	require.NoError(t, admin.QueryRow(t.Context(), "insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'q') returning id, version").
		Scan(&segment.Queue, &segment.Version))
	require.NoError(t, admin.QueryRow(t.Context(), "insert into waggle.partition (queue_id, name) values ($1, 'p') returning id", segment.Queue).
		Scan(&segment.Partition))
	url := pgtest.NewPgBouncerWith(t, database.URL, pgtest.PreparedStatements, "server_lifetime = 0")
	db, err := Open(t.Context(), Config{URL: url, Knows: Knows{System: 1 << 10, Record: 1}})
	require.NoError(t, err)
	defer db.Close()

	for _, company := range []Company{Unsure, Shared, Unsure} {
		_, err := db.Flush(t.Context(), &Flush{Appends: []Append{segment}, Company: company})
		require.NoError(t, err)
	}

	var backends int
	var settings []string
	require.NoError(t, admin.QueryRow(t.Context(), "select count(distinct backend), array_agg(distinct settings) from waggle.segment").
		Scan(&backends, &settings))
	require.Equal(t, 3, backends)
	require.Equal(t, []string{"read committed|off|force_generic_plan|15s|30s"}, settings)
}
