package inbox_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

// add appends rows whose keys are the prefix and a number. The aggregate is an SQL expression over that number, n.
func add(t *testing.T, conn *pgx.Conn, prefix, aggregate string, rows int) {
	testkit.RunSQL(t, conn, `insert into inbox (source, idempotency_key, aggregate_id, payload, created_at)
		select 's', $1::text || n, `+aggregate+`, '0', clock_timestamp() + n * interval '1 microsecond'
		from generate_series(1, $2::int) n`, prefix, rows)
}

func delay(t *testing.T, conn *pgx.Conn, key string) {
	testkit.RunSQL(t, conn, `update inbox set scheduled_at = now() + interval '1 day' where idempotency_key = $1`, key)
}

func TestAClaimDoesNotReadTheRowsThatWait(t *testing.T) {
	t.Parallel()
	claimBehindBacklog(t, 5000)
}

func TestAClaimDoesNotReadALargeBacklog(t *testing.T) {
	longtest.Require(t)
	claimBehindBacklog(t, 100_000)
}

func claimBehindBacklog(t *testing.T, rows int) {
	conn := newInbox(t)
	testkit.RunSQL(t, conn, `alter table inbox set (autovacuum_enabled = off);
		drop index inbox_source_aggregate_id_idx`) // release 0.3.0 did not create it
	add(t, conn, "blocked", `'m'`, rows)
	delay(t, conn, "blocked1")
	requirePages := func(claims, most int) {
		t.Helper()
		facts := testkit.Explain(t, conn, statement(t, "claim"), "s", longLease)
		require.EqualValues(t, claims, facts.Rows)
		require.Less(t, facts.Pages(), most)
		require.Zero(t, facts.Temporary)
	}

	requirePages(0, 1000)
	testkit.RunSQL(t, conn, `analyze inbox`)
	requirePages(0, 1000)

	add(t, conn, "free", `'x' || n`, rows/5)
	testkit.RunSQL(t, conn, `analyze inbox`)
	requirePages(1, 1500)

	testkit.RunSQL(t, conn, `create index on inbox (source, aggregate_id) where state = 'processing';
		update inbox set scheduled_at = now() where idempotency_key = 'blocked1'`)
	requirePages(1, 80)
}

func TestRowsBehindABlockedBacklogRunInOrder(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	add(t, conn, "blocked", `'m'`, 100)
	add(t, conn, "z", `'z'`, 2)
	add(t, conn, "none", `null`, 1)
	add(t, conn, "a", `'a'`, 2)
	add(t, conn, "delayed", `'d' || n % 40`, 80)
	testkit.RunSQL(t, conn, `update inbox set scheduled_at = now() + interval '1 day'
		where idempotency_key = 'blocked1' or idempotency_key in (select 'delayed' || generate_series(1, 40))`)
	testkit.RunSQL(t, conn, `insert into inbox (source, idempotency_key, aggregate_id, payload, consumption)
		values ('other', 'other', 'b', '0', 'pull'), ('s', 'pushed', 'c', '0', 'push')`)

	for _, want := range [][]string{{"z1", "none1", "a1", ""}, {"z2", "a2", ""}} {
		for _, key := range want {
			require.Equal(t, key, claim(t, conn).key)
		}
		testkit.RunSQL(t, conn, `update inbox set state = 'processed' where state = 'processing'`)
	}
}

func TestRowsOfTheSameAgeRunInTheOrderOfTheirIDs(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	add(t, conn, "blocked", `'m'`, 100)
	delay(t, conn, "blocked1")
	testkit.RunSQL(t, conn, `insert into inbox (id, source, idempotency_key, aggregate_id, payload, created_at)
		select lpad(n::text, 32, '0')::uuid, 's', n, 'a', '0', now() + interval '1 second'
		from unnest('{2,1,3}'::int[]) n`)

	require.Equal(t, "1", claim(t, conn).key)
}

func TestAClaimDoesNotReadTheRowsThatAreDueLater(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	testkit.RunSQL(t, conn, `alter table inbox set (autovacuum_enabled = off);
		insert into inbox (source, idempotency_key, aggregate_id, payload, scheduled_at)
		select 's', n, 'a' || n, '0', now() + interval '30 days' from generate_series(1, 10000) n`)
	requirePages := func(claims int) {
		t.Helper()
		facts := testkit.Explain(t, conn, statement(t, "claim"), "s", longLease)
		require.EqualValues(t, claims, facts.Rows)
		require.Less(t, facts.Pages(), 100)
	}

	requirePages(0)
	testkit.RunSQL(t, conn, `analyze inbox`)
	requirePages(0)

	add(t, conn, "blocked", `'a1'`, 1)
	requirePages(0)
	add(t, conn, "free", `'x' || n`, 2)
	testkit.RunSQL(t, conn, `update inbox set scheduled_at = now() - interval '1 day' where idempotency_key = 'free2'`)
	requirePages(1)
	require.Equal(t, "free1", claim(t, conn).key, "the oldest row, not the one that was due first")
}
