package outbox_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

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
