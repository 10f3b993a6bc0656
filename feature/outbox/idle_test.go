package outbox_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/internal/testkit"
	"waggle/pg/schema"
)

// addWaitingRows adds rows that are due next month, rows that have failed and, in an application's table, sent rows.
func (f *fixture) addWaitingRows(each int) {
	const rows = `select 'q', 'u' || n, '0', now() + $2::text::interval, %s from generate_series(1, $1::int) n`
	insert := func(column, value, due string) {
		into := `insert into $table (topic, key, payload, scheduled_at, ` + column + `) `
		f.exec(into+fmt.Sprintf(rows, value), each, due)
	}

	insert("last_error", "null", "30 days")
	if f.table == builtInTable {
		insert("last_error", "'failed'", "-1 day")
		return
	}
	insert("state", "'sent'", "-1 day")
	insert("state", "'dead'", "-1 day")
}

func (f *fixture) buildIndexes() {
	_, err := schema.BuildIndexes(f.Context(), f.plane.URL, zap.NewNop())
	require.NoError(f, err)
}

// entriesRead returns how many rows and index entries of the table all sessions have read. It ends the relay's
// sessions, which makes them report their statistics.
func (f *fixture) entriesRead() (entries int) {
	f.exec(`select pg_terminate_backend(pid, 60000) from pg_stat_activity
		where datname = current_database() and usename = current_user and pid <> pg_backend_pid()`)

	const query = `select seq_tup_read + (select sum(idx_tup_read)::int from pg_stat_user_indexes where relid = t.relid)
		from pg_stat_user_tables t where relid = $1::text::regclass`
	require.NoError(f, f.conn.QueryRow(f.Context(), query, f.table).Scan(&entries))
	return entries
}

func TestAnIdleRelayDoesNotReadTheRowsThatWait(t *testing.T) {
	t.Parallel()
	for _, statistics := range []string{"none", "outdated", "current"} {
		t.Run(statistics, func(t *testing.T) {
			t.Parallel()
			forEachTable(t, func(t *testing.T, f *fixture) { pollBesideWaitingRows(t, f, statistics) })
		})
	}
}

func pollBesideWaitingRows(t *testing.T, f *fixture, statistics string) {
	const waiting = 5000
	f.exec(`alter table $table set (autovacuum_enabled = off)`)
	f.buildIndexes()
	f.exec(`insert into $table (topic, key, payload, scheduled_at) values ('q', 'k', '1', 'infinity')`)
	if statistics == "outdated" {
		f.exec(`analyze $table`)
	}
	require.Empty(t, f.poll(), "the statements are planned while the table is small")

	f.addWaitingRows(waiting)
	if statistics == "current" {
		f.exec(`analyze $table`)
	}
	for range 2 {
		f.term.Elapse()
		require.Empty(t, f.poll())
		require.Empty(t, f.poll())
	}

	age, err := f.relay.Table.Age(t.Context())
	require.NoError(t, err)
	require.Zero(t, age)
	_, err = f.relay.Table.Failed(t.Context())
	require.NoError(t, err)

	f.exec(`update $table set scheduled_at = now() where ctid = '(0,1)'`) // the first row, without reading others
	f.insert("2")
	require.Equal(t, []string{"1", "2"}, f.poll(), "rows before and after those that wait")
	require.Empty(t, f.poll())

	require.Less(t, f.entriesRead(), waiting/2)
}

func TestRowsAmongWaitingOnesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.addWaitingRows(100)

		// Later rows were due earlier, and there are more of them than a poll takes.
		const due = 2100
		f.exec(`insert into $table (topic, key, payload, scheduled_at)
			select 'q', 'k', to_json(n), now() - n * interval '1 second' from generate_series(1, $1::int) n`, due)
		var want, got []string
		for n := range due {
			want = append(want, fmt.Sprint(n+1))
		}
		for range 2 {
			f.term.Elapse()
			got = append(got, f.poll()...)
		}
		require.Equal(t, want, got)
	})
}

func TestAClaimAmongWaitingRowsHoldsBackLaterRowsUntilItExpires(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.addWaitingRows(100)
	f.insert("1", "2")
	f.exec(`update outbox set state = 'processing', claim_token = gen_random_uuid(),
		lease_expires_at = now() + interval '1 hour' where payload = '1'`)
	require.Empty(t, f.poll())

	f.exec(`update outbox set lease_expires_at = now() where payload = '1'`)
	require.Equal(t, []string{"1", "2"}, f.poll())
}

// relayUnderASnapshot relays rows, whose index entries then stay for as long as the test runs.
func (f *fixture) relayUnderASnapshot(rows int) {
	f.exec(`alter table $table set (autovacuum_enabled = off)`)
	f.buildIndexes()

	// A table this small would be read whole to find the rows of a claim.
	f.exec(`alter database ` + pgx.Identifier{f.conn.Config().Database}.Sanitize() + ` set enable_seqscan = off`)
	testkit.RunSQL(f, testkit.ConnectTo(f.T, f.plane.URL), `begin isolation level repeatable read; select 1`)

	f.exec(`insert into $table (topic, payload, scheduled_at)
		select 'other', '0', now() from generate_series(1, $1::int)`, rows)
	relayed, err := f.step(f.Context())
	require.NoError(f, err)
	require.Equal(f, rows, relayed)
}

// entriesPerRow returns how many entries a relayed row leaves in the index on sequence. A claim adds one.
func (f *fixture) entriesPerRow() int {
	if f.table == ownTable {
		return 2
	}
	return 1
}

// The counts are totals, because entriesRead ends the snapshot. Each limit has room for the relaying and the rescans.
func TestPollsUnderAnOldSnapshotDoNotReadTheRelayedRows(t *testing.T) {
	t.Parallel()
	const relayed, polls = 1000, 30
	for _, load := range []string{"busy", "idle"} {
		t.Run(load, func(t *testing.T) {
			t.Parallel()
			forEachTable(t, func(t *testing.T, f *fixture) {
				f.relayUnderASnapshot(relayed)
				f.term.Elapse()
				require.Empty(t, f.poll())
				if load == "idle" {
					f.term.ForgetTraffic()
				}
				f.term.PostponeRescan()

				f.addWaitingRows(40)
				for range polls {
					if load == "busy" {
						f.insert("1")
					}
					_, err := f.step(t.Context())
					require.NoError(t, err)
				}
				require.Less(t, f.entriesRead(), polls*relayed)
			})
		})
	}
}

func TestABusyRelayUnderAnOldSnapshotReadsTheRelayedRowsOncePerRescan(t *testing.T) {
	t.Parallel()
	const relayed, rescans = 1000, 20
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.relayUnderASnapshot(relayed)
		f.addWaitingRows(40)
		for range rescans {
			f.exec(`insert into $table (topic, payload) select 'other', '0' from generate_series(1, 32)`)
			f.term.Elapse()
			require.Empty(t, f.poll())
		}

		const finallyRelayed = relayed + 32*rescans
		require.Less(t, f.entriesRead(), f.entriesPerRow()*(rescans+5)*finallyRelayed)
	})
}

func TestARelayThatHasCaughtUpReadsTheRelayedRowsOncePerRescan(t *testing.T) {
	t.Parallel()
	const relayed, rescans = 1000, 20
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.relayUnderASnapshot(relayed)
		for round := range rescans {
			f.term.SkipTo(int64(relayed+32*round), time.Now())
			f.exec(`insert into $table (topic, payload) select 'other', '0' from generate_series(1, 32)`)
			moved, err := f.step(t.Context())
			require.NoError(t, err)
			require.Equal(t, 32, moved)

			f.term.HurryRescan()
			require.Empty(t, f.poll())
		}

		const finallyRelayed = relayed + 32*rescans
		require.Less(t, f.entriesRead(), f.entriesPerRow()*(rescans+5)*finallyRelayed)
	})
}

func TestAnIdleRelayMovesItsBoundPastAFewRowsThatWait(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.addWaitingRows(40)
		for range 2 {
			f.term.Elapse()
			require.Empty(t, f.poll())
		}
		require.Greater(t, f.term.From(), int64(40))
	})
}

func TestATableWithoutTheIndexOfClaimsIsReadOnceAndTheLogNamesTheIndex(t *testing.T) {
	t.Parallel()
	const waiting = 3000
	f := newFixture(t, ownTable)
	core, logs := observer.New(zap.InfoLevel)
	f.relay.Env.Logger = zap.New(core)
	f.exec(`alter table outbox set (autovacuum_enabled = off); drop index outbox_sequence_idx2;
		create index on outbox (lease_expires_at) where state = 'processing'`)
	f.addWaitingRows(waiting)

	for range 2 {
		f.term.Elapse()
		require.Empty(t, f.poll())
	}
	_, err := f.relay.Table.Age(t.Context())
	require.NoError(t, err)
	require.Less(t, f.entriesRead(), 4*waiting, "two rescans and the age")

	advice := logs.FilterFieldKey("sql").All()
	require.Len(t, advice, 1)
	f.exec(advice[0].ContextMap()["sql"].(string))

	f.useTable(ownTable, f.plane.URL) // entriesRead has ended the connections
	statement, err := f.relay.Table.Own.MissingClaimIndex(t.Context())
	require.NoError(t, err)
	require.Empty(t, statement)
}

func TestTheAgeUnderAnOldSnapshotReadsTheRelayedRowsOnce(t *testing.T) {
	t.Parallel()
	const relayed, calls = 1000, 20
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.relayUnderASnapshot(relayed)
		f.addWaitingRows(40)
		f.exec(`insert into $table (topic, payload) select 'q', '0' from generate_series(1, 2100)`)
		for range calls {
			age, err := f.relay.Table.Age(t.Context())
			require.NoError(t, err)
			require.Positive(t, age)
		}
		require.Less(t, f.entriesRead(), f.entriesPerRow()*(calls+20)*relayed)
	})
}

func TestTheAgeIsThatOfTheFirstDueRow(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		const insert = `insert into $table (topic, payload, created_at, scheduled_at)
			select 'q', '0', $1::text::timestamptz, now() - $2::int * interval '1 day' from generate_series(1, $3::int)`
		for _, rows := range []struct{ waiting, due int }{{1, 1}, {300, 1}, {300, 2100}} {
			f.exec(`truncate $table`)
			f.addWaitingRows(rows.waiting)
			f.exec(insert, "-infinity", 3, 1)
			f.exec(insert, "2000-01-01", 1, 1)
			f.exec(insert, "2000-01-01", 2, rows.due)

			age, err := f.relay.Table.Age(t.Context())
			require.NoError(t, err)
			require.InDelta(t, 24, age/3600, 2, "%+v", rows)
		}
	})
}
