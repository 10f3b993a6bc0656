package outbox_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// status polls once with all periodic work due, and returns what the relay reports.
func (f *fixture) status() error {
	f.term.Elapse()
	_, err := f.step(f.Context())
	return f.term.Status(err)
}

func (f *fixture) applyRemedy(problem error) {
	_, remedy, found := strings.Cut(problem.Error(), "run: ")
	require.True(f, found, problem)
	f.exec(remedy)
}

func TestRowLevelSecurityThatHidesRowsIsReported(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		require.NoError(t, f.status())
		f.insert("1")
		f.exec(`alter table $table enable row level security, force row level security`)

		problem := f.status()
		table := f.relay.Table.DB.Schema().SQL(f.table)
		require.ErrorContains(t, problem, "row-level security on table "+table+" hides all rows")
		_, err := f.relay.Table.Age(t.Context())
		require.EqualError(t, err, problem.Error(), "followers report it too")

		f.applyRemedy(problem)
		require.Equal(t, []string{"1"}, f.poll())
		require.NoError(t, f.status())
	})
}

func TestRowsThatAPolicyAdmitsAreStillRelayed(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.insert("1")
		f.exec(`alter table $table enable row level security, force row level security;
			create policy one_topic on $table using (topic = 'q')`)

		require.Equal(t, []string{"1"}, f.poll())
		require.ErrorContains(t, f.status(), "hides rows")
	})
}

func TestACachedSequenceIsReported(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		require.NoError(t, f.status())
		f.exec(`alter table $table alter column sequence set cache 20`)
		f.insert("1")

		problem := f.status()
		require.ErrorContains(t, problem, "CACHE 20")
		require.Equal(t, []string{"1"}, f.poll())

		// After the repair, this session no longer uses the numbers that it has cached.
		other := testkit.ConnectTo(t, f.plane.URL)
		_, remedy, _ := strings.Cut(problem.Error(), "run: ")
		testkit.RunSQL(t, other, remedy)
		testkit.RunSQL(t, other, `insert into `+f.table+` (topic, key, payload) values ('q', 'k', '2')`)
		f.insert("3")
		require.Equal(t, []string{"2", "3"}, f.poll())
		require.NoError(t, f.status())
	})
}

func TestRowsThatTheDatabaseRefusesAreReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t, builtInTable)
	f.exec(`alter table waggle.segment add constraint refuse check (false)`)
	f.insert("1")
	require.ErrorContains(t, f.status(), `rows for queue "q" cannot be stored`)

	f.exec(`alter table waggle.segment drop constraint refuse`)
	require.NoError(t, f.status())
}

func TestStatesThatAreNeverRelayedAreReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.exec(`alter table outbox alter state set default 'NEW'`)
	f.insert("1")
	require.ErrorContains(t, f.status(), `states such as "NEW"`)

	f.exec(`update outbox set state = 'pending'`)
	f.insert("2")
	require.NoError(t, f.status(), "an application may keep other states beside those of the relay")
}

func TestATableThatIsAlteredLaterIsReportedWithItsRepair(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	require.NoError(t, f.status())

	f.exec(`alter table outbox drop column headers`)
	require.ErrorContains(t, f.status(), `add column "headers"`)
}

func TestTheRelayRecoversAfterTheTablesDatabaseWasReadOnly(t *testing.T) {
	t.Parallel()
	f := newFixture(t, builtInTable)
	application := pgtest.New(t, pgtest.Empty())
	f.conn = testkit.ConnectTo(t, application.URL)
	f.useTable(ownTable, application.URL)
	f.exec(f.relay.Table.Own.DDL())
	f.insert("1")

	f.exec(`alter database "` + application.Name + `" set default_transaction_read_only = on`)
	require.ErrorContains(t, f.status(), "is read-only")

	f.exec(`alter database "` + application.Name + `" reset default_transaction_read_only`)
	testkit.Eventually(t, "the row is relayed", func() bool { return f.status() == nil })
	require.Equal(t, "sent", f.states())
}
