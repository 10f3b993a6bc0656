package store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/store"
)

func received(key, aggregate string) store.Received {
	return store.Received{
		Source: "s", Key: key, Aggregate: aggregate, EventType: "e", Payload: []byte("1"), Headers: map[string]string{},
	}
}

func holds(t *testing.T, table *store.Table, condition string) {
	t.Helper()
	var met bool
	require.NoError(t, table.Pool.QueryRow(t.Context(), "select "+condition).Scan(&met))
	require.True(t, met, condition)
}

func TestAnInboxThatPassesTheCheckStoresMessages(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	id := uuid.NewString()

	for _, test := range []struct {
		change, key, aggregate string
		needsRepair            bool
	}{
		{change: `alter aggregate_id type uuid using null`, key: "k", aggregate: id},
		{change: `alter aggregate_id type bigint using null`, key: "k", aggregate: "42"},
		{change: `alter idempotency_key type uuid using null`, key: id},
		{change: `alter idempotency_key type integer using null`, key: "7"},
		{change: `alter id type text`, key: "k"},
		{change: `drop id, add id bigint generated always as identity primary key`, key: "k"},
		{change: `alter payload type text, alter headers type json`, key: "k"},
		{change: `alter payload type bytea using null`, key: "k", needsRepair: true},
		{change: `drop headers, add headers bytea default '{}'`, key: "k", needsRepair: true},
		{change: `alter event_type type integer using null`, key: "k", needsRepair: true},
		{change: `alter last_error type uuid using null`, key: "k", needsRepair: true},
		{change: `alter last_error set not null`, key: "k", needsRepair: true},
		{change: `alter state type varchar(8)`, key: "k", needsRepair: true},
		{change: `alter created_at type timestamp`, key: "k", needsRepair: true},
		{change: `alter scheduled_at drop default, alter scheduled_at drop not null`, key: "k"},
		{change: `alter attempt drop default`, key: "k"},
	} {
		t.Run(test.change, func(t *testing.T) {
			run(t, table, `drop table inbox;`+table.DDL()+`alter table inbox `+test.change)
			table.Pool.Reset()

			_, err := table.Check(t.Context())
			mismatch, isMismatch := errors.AsType[*store.MismatchError](err)
			require.Equal(t, test.needsRepair, isMismatch, err)
			if isMismatch {
				run(t, table, mismatch.Script)
				_, err = table.Check(t.Context())
			}
			require.NoError(t, err)

			for _, wantNew := range []bool{true, false} {
				isNew, err := table.Receive(t.Context(), received(test.key, test.aggregate))
				require.NoError(t, err)
				require.Equal(t, wantNew, isNew)
			}
			holds(t, table, `scheduled_at <= now() and attempt = 0 and coalesce(aggregate_id::text, '') = '`+
				test.aggregate+`' from inbox`)
		})
	}
}

func TestAnInboxThatCannotBeRepairedIsRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox rename to model`)
	const copied = `create table inbox (like model including defaults`

	for definition, cause := range map[string]string{
		copied + `) partition by range (created_at)`:                    "exactly (source, idempotency_key)",
		copied + `, tenant text not null)`:                              `column "tenant" is NOT NULL`,
		copied + `, unique (source, idempotency_key) deferrable)`:       "deferrable",
		`create table inbox (id bigint primary key)`:                    `column "id" is an integer without a default`,
		`create table inbox (created_at bigint)`:                        `column "created_at" has the type bigint`,
		`create view inbox as select * from model where source = 'any'`: "it is a view",
	} {
		run(t, table, definition)
		_, err := table.Check(t.Context())
		require.ErrorAs(t, err, new(*store.MismatchError))
		require.ErrorContains(t, err, cause)
		run(t, table, "drop "+strings.Fields(definition)[1]+" inbox")
	}
}

func TestANarrowSourceColumnIsNotBlamedOnTheMessage(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox alter source type varchar(3)`)
	row := received("k", "")
	row.Source = "payments"

	_, err := table.Receive(t.Context(), row)
	require.ErrorContains(t, err, "too short")
	require.NotErrorIs(t, err, store.ErrRejected)
}

func TestAMessageWhoseKeysDoNotFitCanBeStoredAsDead(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)

	for _, change := range []string{
		`aggregate_id type uuid using null`,
		`idempotency_key type uuid using null`,
		`idempotency_key type integer using null`,
		`idempotency_key type varchar(8)`,
	} {
		run(t, table, `drop table inbox;`+table.DDL()+`alter table inbox alter `+change)
		row := received("orders/0/17", "customer-1")
		_, err := table.Receive(t.Context(), row)
		require.ErrorIs(t, err, store.ErrRejected, change)

		row.Error = err.Error()
		for _, wantNew := range []bool{true, false} {
			isNew, err := table.Receive(t.Context(), row)
			require.NoError(t, err, change)
			require.Equal(t, wantNew, isNew, change)
		}
		holds(t, table, `state = 'dead' and last_error like '%orders/0/17%customer-1%' from inbox`)
	}
}

func TestAnExhaustedIDSequenceIsNotBlamedOnTheMessage(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox drop id, add id serial primary key;
		select setval('inbox_id_seq', 2147483647)`)

	_, err := table.Receive(t.Context(), received("k", ""))
	require.ErrorContains(t, err, "inbox_id_seq")
	require.NotErrorIs(t, err, store.ErrRejected)
}

func TestASequenceThatIsBehindIsReported(t *testing.T) {
	t.Parallel()
	for kind, rows := range map[usertable.Kind]string{
		usertable.Outbox: `insert into outbox (topic, payload, sequence) values ('q', '1', 7)`,
		usertable.Inbox: `alter table inbox drop id, add id serial primary key;
			insert into inbox (id, source, idempotency_key, payload) values (7, 's', 'k', '1')`,
	} {
		table := newTable(t, kind)
		run(t, table, rows)

		_, err := table.Check(t.Context())
		require.ErrorContains(t, err, "is behind the rows")

		_, repair, _ := strings.Cut(err.Error(), "run: ")
		run(t, table, repair)
		_, err = table.Check(t.Context())
		require.NoError(t, err)
	}
}

func TestAnInboxReportsWhatRefusesItsRows(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)

	for change, cause := range map[string]string{
		`enable row level security, force row level security`: "hides all rows",
		`alter aggregate_id set not null`:                     "cannot store a message without aggregate_id",
	} {
		run(t, table, `drop table inbox;`+table.DDL()+`alter table inbox `+change)
		_, err := table.Check(t.Context())
		require.ErrorContains(t, err, cause)
		require.NotErrorAs(t, err, new(*store.MismatchError), "the broker still starts")

		_, err = table.Receive(t.Context(), received("k", ""))
		require.ErrorContains(t, err, cause)

		_, remedy, _ := strings.Cut(err.Error(), "run: ")
		run(t, table, remedy)
		_, err = table.Receive(t.Context(), received("k", ""))
		require.NoError(t, err)
	}
}

func TestPruningReportsRowsThatItCannotDelete(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox enable row level security, force row level security;
		create policy reads on inbox for select using (true);
		create policy updates on inbox for update using (true)`)

	require.ErrorContains(t, table.Prune(t.Context(), 1, "s"), "no policy allows it to delete")
}
