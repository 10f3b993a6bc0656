package outbox_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestRowsReachTheirTenantOnceAndInSequenceOrder(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.insert("1", "2", "3")
		f.exec(`update $table set topic = 'q' where sequence = 1`) // moves the row behind the others on disk

		require.Equal(t, []string{"1", "2", "3"}, f.poll())
		require.Empty(t, f.plane.Consume(t, broker.DefaultTenant, "q"))

		relayed, err := f.step(t.Context())
		require.NoError(t, err)
		require.Zero(t, relayed)
	})
}

func TestNoRowOvertakesOneThatTheDatabaseRefuses(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.exec(`alter table waggle.segment add constraint refuse check (position('refused'::bytea in body) = 0)`)
		f.insert(`"refused"`, "2")
		require.Empty(t, f.poll())

		f.exec(`alter table waggle.segment drop constraint refuse`)
		f.newTerm()
		require.Equal(t, []string{`"refused"`, "2"}, f.poll())
	})
}

func TestNoRowOvertakesALockedOne(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.insert("1", "2")
		f.exec(`insert into $table (topic, key, payload) values ('q', 'other', '3')`)
		f.exec(`begin; select from $table where sequence = 1 for update`)

		var relayed []string
		for range 5 {
			relayed = append(relayed, f.poll()...)
		}
		require.Equal(t, []string{"3"}, relayed, "only the other key continues")

		f.exec(`rollback`)
		f.newTerm()
		require.Equal(t, []string{"1", "2"}, f.poll())
	})
}

func TestAScheduledRowWaitsUntilItIsDue(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.insert("1", "2")
		f.exec(`update $table set scheduled_at = now() + interval '1 day' where sequence = 1`)
		require.Equal(t, []string{"2"}, f.poll())

		f.exec(`update $table set scheduled_at = now() where sequence = 1`)
		require.Equal(t, []string{"1"}, f.poll())
	})
}

func TestARowThatCommitsLateIsNotPassedOver(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		late := testkit.ConnectTo(t, f.plane.URL)
		testkit.RunSQL(t, late, `begin; insert into `+f.table+` (topic, key, payload) values ('q', 'k', '1')`)
		for range 3 {
			f.exec(`insert into $table (topic, key, payload) select 'q', 'k', '0' from generate_series(1, 1000)`)
			require.Len(t, f.poll(), 1000)
		}

		testkit.RunSQL(t, late, `commit`)
		f.insert("2")
		require.Equal(t, []string{"1", "2"}, f.poll())
	})
}

func TestAFailedRowIsSetAsideUntilItIsRetried(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.insert("1", "2", "3")
		f.exec(`update $table set headers = '[1]' where sequence < 3`)
		require.Equal(t, []string{"3"}, f.poll())

		f.exec(`update $table set headers = '{}'`)
		require.Empty(t, f.poll())

		failed, err := f.relay.Table.Failed(t.Context())
		require.NoError(t, err)
		require.Len(t, failed, 2)
		for _, retry := range []struct{ id, want string }{{failed[1].ID, "2"}, {"", "1"}} {
			retried, err := f.relay.Table.Retry(t.Context(), retry.id)
			require.NoError(t, err)
			require.EqualValues(t, 1, retried)
			require.Equal(t, []string{retry.want}, f.poll())
		}
	})
}

func TestAnOversizedRowFailsAndEndsItsBatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, builtInTable)
	f.exec(`insert into $table (topic, payload) values ('q', to_json(repeat('x', 16 << 20)))`)
	f.insert("2")

	require.Zero(t, len(f.poll()))
	require.Equal(t, []string{"2"}, f.poll())

	failed, err := f.relay.Table.Failed(t.Context())
	require.NoError(t, err)
	require.Len(t, failed, 1)
	require.Contains(t, failed[0].Error, "exceeds 16 MiB")
}

func TestSequenceNumbersThatAFailoverReusesAreRelayedInOrder(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	f := newFixture(t, builtInTable, pgtest.On(server))
	for range 3 { // raises the lower bound of polls
		f.exec(`insert into $table (topic, key, payload) select 'q', 'k', '0' from generate_series(1, 1000)`)
		require.Len(t, f.poll(), 1000)
	}

	// After a slow restart, the periodic rescan would find the reused number too.
	require.Greater(t, f.term.From(), int64(1))
	f.term.PostponeRescan()

	db := f.plane.Env.DB
	before := db.History()
	server.StopImmediately()
	server.Start()
	testkit.Eventually(t, "the crash is noticed", func() bool {
		return db.Probe(t.Context()) == nil && db.History() != before
	})
	f.conn = testkit.ConnectTo(t, f.plane.URL)
	f.exec(`insert into $table (sequence, topic, key, payload) overriding system value values (1, 'q', 'k', '1')`)
	f.insert("2")

	var relayed []string
	testkit.Eventually(t, "both rows are relayed", func() bool {
		_, _ = f.step(t.Context()) // may meet a connection from before the crash
		relayed = append(relayed, f.plane.Consume(t, f.relay.Config.Tenant, "q")...)
		return len(relayed) >= 2
	})
	require.Equal(t, []string{"1", "2"}, relayed)
}
