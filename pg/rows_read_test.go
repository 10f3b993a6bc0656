package pg

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// Messages without ids leave no known head to search from.
func TestWhatALostCommitWroteIsSoughtAmongTheNewestOnly(t *testing.T) {
	t.Parallel()
	conn, err := pgtest.Connect(t.Context(), pgtest.New(t).URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	exec := func(sql string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	insert := "insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body) select p, n, %s, 1, 1, '', '' from generate_series(1, 2) p, "
	exec(fmt.Sprintf(insert, "now() - interval '1 minute'") + "generate_series(0, 999) n")
	exec("begin")
	var xid int64
	var began time.Time
	gate := conn.QueryRow(t.Context(), statement("flush_gate"), schema.BuildKnows, 1, 0)
	require.NoError(t, gate.Scan(&xid, &began, nil, nil, nil))
	exec(fmt.Sprintf(insert, "clock_timestamp()") + "generate_series(1000, 1001) n")
	exec("commit")
	exec(fmt.Sprintf(insert, "clock_timestamp()") + "generate_series(1002, 1004) n")

	require.NoError(t, planLikeFlush(t.Context(), conn))
	args := []any{xid, []int64{1, 2, 3}, began}
	rows, err := conn.Query(t.Context(), "select array[partition_id, base_offset] from ("+statement("flush_written")+") w", args...)
	require.NoError(t, err)
	found, err := pgx.CollectRows(rows, pgx.RowTo[[]int64])
	require.NoError(t, err)
	require.Equal(t, [][]int64{{1, 1000}, {1, 1001}, {2, 1000}, {2, 1001}}, found)

	rows, err = conn.Query(t.Context(), "explain (analyze, timing off) "+statement("flush_written"), args...)
	require.NoError(t, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	scans := regexp.MustCompile(`Scan .*on segment .*actual rows=[01]\S* loops=(\d+)`).FindAllStringSubmatch(strings.Join(lines, "\n"), -1)
	require.Len(t, scans, 2)
	require.Equal(t, []string{"3", "10"}, []string{scans[0][1], scans[1][1]}, "segments read")

	exec("update waggle.segment set body = null where partition_id = 1 and base_offset in (1001, 1003)")
	rows, err = conn.Query(t.Context(), "select array[partition_id, base_offset, ours::int] from ("+statement("flush_written")+") w", args...)
	require.NoError(t, err)
	found, err = pgx.CollectRows(rows, pgx.RowTo[[]int64])
	require.NoError(t, err)
	require.Equal(t, [][]int64{{1, 1000, 1}, {1, 1001, 0}, {1, 1003, 0}, {2, 1000, 1}, {2, 1001, 1}}, found, "an empty one may be anybody's")
}

// Between the emptying and the next analysis, the planner would take a table of any size for empty.
func TestPlannerLearnsOfTablesThatHaveGrown(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	db, err := Open(t.Context(), Config{URL: database.URL, Knows: Knows{System: schema.BuildKnows, Record: 1}})
	require.NoError(t, err)
	defer db.Close()
	conn, err := pgtest.Connect(t.Context(), database.URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	for _, sql := range []string{
		"alter table waggle.cursor set (autovacuum_enabled = off)",
		"insert into waggle.cursor (partition_id, group_id, committed) select n, 1, 0 from generate_series(1, 1000) n",
		"delete from waggle.cursor", "vacuum analyze waggle.cursor",
		"insert into waggle.cursor (partition_id, group_id, committed) select n, 1, 0 from generate_series(1, 5000) n",
		"select pg_stat_force_next_flush()", "select 1",
	} {
		_, err := conn.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		require.NoError(t, err, sql)
	}
	known := func() (rows int) {
		require.NoError(t, conn.QueryRow(t.Context(), "select reltuples::int from pg_class where oid = 'waggle.cursor'::regclass").Scan(&rows))
		return rows
	}
	require.Zero(t, known())
	_, _, err = db.Statistics().Batch(t.Context())
	require.NoError(t, err)
	require.Equal(t, 5000, known())
}

// A partition may have any number of keys of streams, and a batch of the purge must not look at all of them.
func TestPurgeReadsNoMoreStateThanItDeletes(t *testing.T) {
	t.Parallel()
	conn, err := pgtest.Connect(t.Context(), pgtest.New(t).URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	for _, sql := range []string{
		`insert into waggle.stream_state (query_id, partition_id, key, value)
			select '00000000-0000-0000-0000-000000000001', 1 + n % 50, int4send(n), decode(repeat('ab', 100), 'hex')
			from generate_series(1, 50000) n`,
		"analyze waggle.stream_state", "begin",
	} {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	_, err = conn.Exec(t.Context(), statement("leader_job_settings"), "0", false)
	require.NoError(t, err)
	_, err = conn.Prepare(t.Context(), "purge_states", statement("purge_states"))
	require.NoError(t, err)
	rows, err := conn.Query(t.Context(), "explain (analyze, timing off) execute purge_states('{1}', 500, 1000000)", pgx.QueryExecModeSimpleProtocol)
	require.NoError(t, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	plan := strings.Join(lines, "\n")
	scans := regexp.MustCompile(`Scan .*on stream_state.*actual rows=(\d+)`).FindAllStringSubmatch(plan, -1)
	require.Len(t, scans, 2, plan)
	require.Equal(t, []string{"500", "1"}, []string{scans[0][1], scans[1][1]}, plan)
}
