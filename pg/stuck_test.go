package pg_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
)

// A broker froze when it had sent a flush and not yet its end. That is no idle transaction, so no timeout before PostgreSQL 17 ends it.
func TestOnlyStuckSessionsOfDeadBrokersAreEnded(t *testing.T) {
	t.Parallel()
	const unseen = 200 * time.Millisecond
	for name, test := range map[string]struct {
		broker  string
		seenAgo time.Duration
		begins  string
		alive   bool // as far as the mesh knows
		ended   bool
	}{
		"in a flush":                     {broker: "b", seenAgo: hour, ended: true},
		"in a transaction":               {broker: "b", seenAgo: hour, begins: "begin", ended: true},
		"the registry has heard of it":   {broker: "b"},
		"the mesh has not given it up":   {broker: "b", seenAgo: hour, alive: true},
		"it bears the name of who looks": {broker: "self", seenAgo: hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newFlushBundle(t)
			partition := b.partition("p")
			startID := uuid.New()
			super := b.connect()
			_, err := super.Exec(t.Context(), `insert into waggle.broker (start_id, name, version, http, mesh, system_needs, system_knows, record_knows, frame_min, frame_max, seen_at)
				values ($1, $2, '', '', '', 1, 1, 1, 1, 2,
					clock_timestamp() + interval '10 minutes' - make_interval(secs => $3))`,
				startID, test.broker, test.seenAgo.Seconds())
			require.NoError(t, err)

			open := func() *pgx.Conn {
				settings, err := pgx.ParseConfig(b.db.URL())
				require.NoError(t, err)
				settings.RuntimeParams["application_name"] = "waggle " + test.broker
				conn, err := pgx.ConnectConfig(t.Context(), settings)
				require.NoError(t, err)
				t.Cleanup(func() { conn.Close(context.Background()) })
				return conn
			}
			idle, frozen := open(), open()
			if test.begins != "" {
				_, err := frozen.Exec(t.Context(), test.begins)
				require.NoError(t, err)
			}
			pipeline := frozen.PgConn().StartPipeline(t.Context())
			pipeline.SendQueryParams("select from waggle.partition for no key update", nil, nil, nil, nil)
			pipeline.SendFlushRequest()
			require.NoError(t, pipeline.Flush())
			_, err = pipeline.GetResults()
			require.NoError(t, err)

			dead := []uuid.UUID{uuid.New(), startID}
			if test.alive {
				dead = dead[:1]
			}
			found, err := cluster.EndStuckSessions(t.Context(), b.db, dead, time.Minute)
			require.NoError(t, err)
			require.Empty(t, found, "it has not been stuck for long")
			testkit.AwaitTime(time.Now().Add(2 * unseen)) // the age of a session cannot be set
			found, err = cluster.EndStuckSessions(t.Context(), b.db, dead, unseen)
			require.NoError(t, err)
			require.NoError(t, idle.Ping(t.Context()), "it holds nothing")
			locked := func() bool {
				var free int
				require.NoError(t, super.QueryRow(t.Context(), "select count(*) from (select from waggle.partition where id = $1 for update skip locked) p", partition).Scan(&free))
				return free == 0
			}
			if !test.ended {
				require.Empty(t, found)
				require.True(t, locked())
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, frozen.PgConn().PID(), uint32(found[0].PID))
			require.Eventually(t, func() bool { return !locked() }, 30*time.Second, 5*time.Millisecond)
		})
	}
}

func TestStuckSessionsOfAnotherLoginNeedBothGrants(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	_, frozen := database.NewLogin(t)
	role, url := database.NewLogin(t)
	peer := uuid.New()
	database.Administer(t, `insert into waggle.broker (start_id, name, version, http, mesh, system_needs,
		system_knows, record_knows, frame_min, frame_max, seen_at)
		values ('`+peer.String()+`', 'peer', '', '', '', 1, 1, 1, 1, 2, now() - interval '1 hour')`)
	pg.LeaveOpen(t, frozen, pg.InsertSegment)
	db := pg.OpenPools(t, url)
	e, err := pg.OpenExamination(t.Context(), url)
	require.NoError(t, err)
	defer e.Close()
	grants, err := e.UnstoppableRemedies(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{
		"GRANT pg_read_all_stats TO " + role + ";",
		"GRANT pg_signal_backend TO " + role + ";",
	}, grants)
	for _, grant := range grants {
		ended, err := cluster.EndStuckSessions(t.Context(), db, []uuid.UUID{peer}, 0)
		require.NoError(t, err)
		require.Empty(t, ended)
		database.Administer(t, grant)
	}
	grants, err = e.UnstoppableRemedies(t.Context())
	require.NoError(t, err)
	require.Empty(t, grants)
	ended, err := cluster.EndStuckSessions(t.Context(), db, []uuid.UUID{peer}, 0)
	require.NoError(t, err)
	require.Len(t, ended, 1)
}
