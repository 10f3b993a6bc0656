package outbox_test

import (
	_ "embed"
	"testing"

	"github.com/stretchr/testify/require"

	tables "waggle/internal/storage/usertable/store"
	"waggle/internal/testkit"
)

//go:embed testdata/tables.txt
var applicationTables string

// newApplication returns a relay for one of the tables in testdata.
func newApplication(t *testing.T, table string) *fixture {
	f := newFixture(t, builtInTable)
	f.exec(applicationTables)
	f.useTable(table, f.plane.URL)
	return f
}

// repair runs the script that the check prints, after which the table must pass.
func (f *fixture) repair() {
	_, err := f.relay.Table.Own.Check(f.Context())
	var mismatch *tables.MismatchError
	require.ErrorAs(f, err, &mismatch)
	require.Empty(f, mismatch.Cause)

	f.exec(mismatch.Script)
	_, err = f.relay.Table.Own.Check(f.Context())
	require.NoError(f, err)
}

func TestARepairedPartitionedTableIsRelayedInOrder(t *testing.T) {
	t.Parallel()
	f := newApplication(t, "by_month")
	f.exec(`create table by_month_old partition of by_month for values from (minvalue) to ('2000-01-01');
		insert into by_month (topic, payload, created_at) values ('q', '2', now()), ('q', '1', '1999-01-01');
		grant insert on by_month to public`)
	f.repair()
	f.exec(`insert into by_month_rest (topic, payload) values ('q', '3')`)

	require.Equal(t, []string{"1", "2", "3"}, f.poll())
	require.Empty(t, f.poll())
	testkit.AwaitSQL(t, f.conn,
		`has_sequence_privilege('public', pg_get_serial_sequence('by_month', 'sequence'), 'usage')`)
}

func TestARepeatedIDInAPartitionedTableChangesOnlyItsOwnRow(t *testing.T) {
	t.Parallel()
	f := newApplication(t, "by_month")
	f.repair()
	f.exec(`insert into by_month (topic, payload) values ('q', '1')`)
	f.exec(`insert into by_month (id, topic, payload, created_at, scheduled_at)
		select id, 'later', '2', now(), now() + interval '1 day' from by_month`)
	f.exec(`insert into by_month (topic, payload) values ('q', '3')`)

	require.Equal(t, []string{"1", "3"}, f.poll())

	f.exec(`update by_month set updated_at = now() - interval '2 days'`)
	require.NoError(t, f.relay.Table.Own.Prune(t.Context(), 1, ""))
	var left string
	const query = `select coalesce(string_agg(topic || ' ' || state, ', '), '') from by_month`
	require.NoError(t, f.conn.QueryRow(t.Context(), query).Scan(&left))
	require.Equal(t, "later pending", left)
}

func TestALateCommitInAPartitionIsNotPassedOver(t *testing.T) {
	t.Parallel()
	f := newApplication(t, "by_month")
	f.repair()
	late := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, late, `begin; insert into by_month_rest (topic, payload) values ('q', '1')`)

	writers, err := f.relay.Table.Writers(t.Context())
	require.NoError(t, err)
	require.Len(t, writers, 1)
}

func TestAPartitionedTableThatCannotBeRepairedIsRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)

	for columns, cause := range map[string]string{
		`id text, created_at timestamptz`: "it is partitioned, and has no unique index on exactly (id)",
		`id uuid, created_at timestamp`:   `column "created_at" has the type timestamp without time zone`,
	} {
		f.exec(`drop table outbox; create table outbox (` + columns + `) partition by range (created_at)`)
		_, err := f.relay.Table.Own.Check(t.Context())
		require.ErrorAs(t, err, new(*tables.MismatchError))
		require.ErrorContains(t, err, cause)
	}
}

func TestAByteaPayloadIsRelayedIfItHoldsJSON(t *testing.T) {
	t.Parallel()
	f := newApplication(t, "as_bytes")
	f.exec(`insert into as_bytes (topic, payload) values ('q', convert_to('{"a": "é"}', 'UTF8')), ('q', '\xff00')`)
	f.repair()
	f.exec(`insert into as_bytes (topic, payload) values ('q', '3'::bytea), ('q', ''), ('q', '\x22ff22')`)

	require.Equal(t, []string{`{"a": "é"}`, "3"}, f.poll())
	failed, err := f.relay.Table.Failed(t.Context())
	require.NoError(t, err)
	require.Len(t, failed, 3)
}

func TestAnOutboxThatPassesTheCheckIsRelayed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)

	for change, needsRepair := range map[string]bool{
		`alter last_error type varchar(5)`:                        false,
		`alter key type uuid using null, alter payload type text`: false,
		`alter sequence set minvalue -5 restart with -5`:          false,
		`alter last_error type integer using null`:                true,
		`alter state type varchar(8)`:                             true,
		`alter scheduled_at type timestamp`:                       true,
		`alter sequence type smallint`:                            true,
	} {
		f.exec(`drop table outbox;` + f.relay.Table.Own.DDL() + `alter table outbox ` + change)
		f.relay.Table.Own.Pool.Reset()
		if needsRepair {
			f.repair()
		}
		f.exec(`insert into outbox (topic, payload) values ('', '1'), ('q', '2')`)

		require.NoError(t, f.status(), change)
		require.Equal(t, "dead sent", f.states(), change)
	}
}
