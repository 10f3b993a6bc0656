package sequences_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/pg/internal/sequences"
	"waggle/pg/pgtest"
)

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func run(t *testing.T, conn *pgx.Conn, statement string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statement)
	require.NoError(t, err, statement)
}

func list(t *testing.T, conn *pgx.Conn, query string) (texts []string) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), "select array("+query+")").Scan(&texts))
	return texts
}

func next(t *testing.T, conn *pgx.Conn, table string) (id int64) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), "select nextval('waggle."+table+"_id_seq')").Scan(&id))
	return id
}

func TestCatalogCoversTheSchema(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t, pgtest.Finalized()).URL)
	const columns = `select c.relname || '.' || a.attname from pg_class c join pg_attribute a on a.attrelid = c.oid
		where c.relnamespace = 'waggle'::regnamespace and c.relkind = 'r' and a.attnum > 0 and `
	leading := list(t, conn, columns+
		"exists (select from pg_index where indrelid = c.oid and indkey[0] = a.attnum and indpred is null)")

	// These look like IDs. The first counts within its group, and the second is the position of a walk.
	known := []string{"open_message.id", "compaction_index.sweep_partition_id", "open_message_change.last_id"}
	known = append(known, "segment.object_id") // it never outlives its object's row
	var identities []string
	for _, column := range sequences.Columns() {
		name := column.Table + "." + column.Name
		if column.Owner == column.Table {
			identities = append(identities, name)
		}
		if column.Indexed {
			require.Contains(t, leading, name, "every start would read this table in full")
		}
		if name != "timer.timer_key" {
			known = append(known, name)
		}
	}

	require.ElementsMatch(t, identities, list(t, conn, columns+"a.attidentity <> ''"))
	require.Len(t, list(t, conn, "select sequencename::text from pg_sequences where schemaname = 'waggle'"),
		len(identities))
	require.ElementsMatch(t, known, list(t, conn, columns+`(a.attidentity <> '' or a.attname ~ '(^|_)ids?$'
		and a.atttypid in ('int8'::regtype, 'int8[]'::regtype, 'int4'::regtype))`))
	require.Empty(t, list(t, conn, `select relname::text from pg_class c
		where relnamespace = 'waggle'::regnamespace and relkind = 'r' and (relpersistence <> 'p'
		or not exists (select from pg_index where indrelid = c.oid and indisprimary))`),
		"logical replication needs logged tables with a primary key")
}

func TestStagedKafkaRecordsHoldNoPartitionID(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t, pgtest.Finalized()).URL)
	run(t, conn, `insert into waggle.purge (partition_id) values (-4000000000000000000);
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values (-5000000000000000000, 0, 'epoch', 1, 1, '', '')`)

	_, err := sequences.Advance(t.Context(), conn)
	require.NoError(t, err)
	require.EqualValues(t, 1, next(t, conn, "partition"))

	run(t, conn, "update waggle.segment set partition_id = 7")
	_, err = sequences.Advance(t.Context(), conn)
	require.NoError(t, err)
	require.Greater(t, next(t, conn, "partition"), int64(sequences.Margin))
}

func TestAdvancePassesIDsWhoseRowsAreGone(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t, pgtest.Finalized(), pgtest.InSchema("moved")).URL)
	run(t, conn, `insert into waggle.purge (partition_id) values (20000000);
		insert into waggle.open_message_change values (-30000000, 1, 1, 1, '{}');
		insert into waggle.lease values (gen_random_uuid(), '{1,40000000}', now());
		insert into waggle.timer (tenant, queue, timer_key, transaction_id, message_id, producer_sub, content, size,
			zstd, sealed, encrypted, deliver_at)
		select id, 'q', key, '', id, '', '', 0, false, false, false, now()
		from gen_random_uuid() id, unnest(array['sqs:50000000:' || id, 'sqs:999999999999:named by a client']) key;
		select setval('waggle.queue_id_seq', 1), setval('waggle.replay_id_seq', 60000000, false)`)

	state, err := sequences.Advance(t.Context(), conn)
	require.NoError(t, err)
	require.Len(t, state.Behind(), 4)
	run(t, conn, state.Command()) // a repeat only draws one value

	for table, highest := range map[string]int64{
		"partition": 20_000_000, "consumer_group": 30_000_000, "cursor": 40_000_000, "queue": 50_000_000,
		"dead_letter": 0, // clients may still hold IDs of an empty table
	} {
		require.Equal(t, highest+2*sequences.Margin+2, next(t, conn, table), table)
	}
	require.Greater(t, next(t, conn, "replay"), int64(60_000_000), "a sequence never goes back")

	state, err = sequences.Advance(t.Context(), conn)
	require.NoError(t, err)
	require.Empty(t, state.Behind())
}

func TestAdvanceWaitsForAnotherBroker(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	first, second := connect(t, database.URL), connect(t, database.URL)
	run(t, first, "insert into waggle.purge (partition_id) values (7)")
	run(t, first, "begin; select pg_advisory_xact_lock(1259, 'waggle.gate'::regclass::oid::int)")

	done := make(chan error, 1)
	go func() {
		_, err := sequences.Advance(t.Context(), second)
		done <- err
	}()
	pgtest.AwaitBlocked(t, database.SuperURL, first.PgConn().PID())
	run(t, first, "select setval('waggle.partition_id_seq', 10000007)")
	written := next(t, first, "partition")
	run(t, first, "commit")

	require.NoError(t, <-done)
	require.Greater(t, next(t, first, "partition"), written)
}

func TestKeeperChecksEachHistoryOnceItsRestoreHasEnded(t *testing.T) {
	t.Parallel()
	conn := connect(t, pgtest.New(t).URL)
	keeper := sequences.NewKeeper(zap.NewNop())
	require.NoError(t, keeper.Check(t.Context(), conn, 1))
	require.EqualValues(t, 1, next(t, conn, "partition"), "sequences that are in order stay as they are")

	run(t, conn, "alter table waggle.partition drop constraint partition_pkey")
	require.NoError(t, keeper.Check(t.Context(), conn, 1))
	require.ErrorIs(t, keeper.Check(t.Context(), conn, 2), sequences.ErrRestoring)

	run(t, conn, "insert into waggle.purge (partition_id) values (7)")
	run(t, conn, "alter table waggle.partition add primary key (id)")
	require.NoError(t, keeper.Check(t.Context(), conn, 2))
	require.Greater(t, next(t, conn, "partition"), int64(7))
}

func TestSkipLeavesOutIDsThatClientsMayHold(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	conn := connect(t, database.URL)
	skip := func() {
		require.NoError(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
			return sequences.Skip(t.Context(), tx)
		}))
	}

	skip()
	for _, table := range []string{"queue", "partition", "dead_letter"} {
		require.InDelta(t, 150_000, next(t, conn, table), 50_001, table)
	}

	run(t, conn, "select setval('waggle.partition_id_seq', 1::bigint << 33), setval('waggle.queue_id_seq', 1)")
	run(t, conn, "revoke all on sequence waggle.dead_letter_id_seq from current_user")
	run(t, conn, "revoke update, select on sequence waggle.queue_id_seq from current_user")
	skip()
	require.EqualValues(t, 1<<33+1, next(t, conn, "partition"))
	require.Greater(t, next(t, conn, "queue"), int64(100_000))
}
