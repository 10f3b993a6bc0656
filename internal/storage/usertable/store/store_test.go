package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/store"
	"waggle/pg/pgtest"
)

func newTable(t *testing.T, kind usertable.Kind) *store.Table {
	described, err := usertable.New(kind, "", nil)
	require.NoError(t, err)
	url := pgtest.New(t, pgtest.Empty()).URL
	table, err := store.Open(described, func() string { return url })
	require.NoError(t, err)
	t.Cleanup(table.Pool.Close)

	run(t, table, described.DDL())
	return table
}

func run(t *testing.T, table *store.Table, script string) {
	t.Helper()
	_, err := table.Pool.Exec(t.Context(), script)
	require.NoError(t, err)
}

func payloads(t *testing.T, table *store.Table) (list string) {
	t.Helper()
	query := `select string_agg(payload::text, ' ' order by payload) from ` + table.Name
	require.NoError(t, table.Pool.QueryRow(t.Context(), query).Scan(&list))
	return list
}

func TestAnInboxStoresEachKeyOncePerSource(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	receive := func(source, payload string) (bool, error) {
		row := store.Received{Source: source, Key: "k", Payload: []byte(payload), Headers: map[string]string{}}
		return table.Receive(t.Context(), row)
	}

	for _, test := range []struct {
		source, payload string
		isNew           bool
	}{{"a", "1", true}, {"a", "2", false}, {"b", "3", true}} {
		isNew, err := receive(test.source, test.payload)
		require.NoError(t, err)
		require.Equal(t, test.isNew, isNew, test.payload)
	}

	_, err := receive("c", `"\u0000"`)
	require.ErrorIs(t, err, store.ErrRejected)
	require.Equal(t, "1 3", payloads(t, table))
}

func TestPruningAnInboxRemovesOnlyOldProcessedRowsOfItsSource(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox drop updated_at;
		insert into inbox (payload, idempotency_key, source, state, created_at)
		select to_jsonb(n), n, source, state, now() - make_interval(days => age)
		from (values (1, 'a', 'processed', 3), (2, 'a', 'processed', 1), (3, 'b', 'processed', 3),
			(4, 'a', 'pending', 3), (5, 'a', 'processing', 3), (6, 'a', 'dead', 3)) v (n, source, state, age)`)

	require.NoError(t, table.Prune(t.Context(), 2, "a"))
	require.Equal(t, "2 3 4 5 6", payloads(t, table))
}

func TestPruningAnOutboxRemovesOnlyOldSentRows(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Outbox)
	run(t, table, `insert into outbox (payload, topic, state, updated_at)
		select to_jsonb(n), 'q', state, now() - make_interval(days => age)
		from (values (1, 'sent', 3), (2, 'sent', 1), (3, 'pending', 3), (4, 'processing', 3), (5, 'dead', 3))
			v (n, state, age)`)

	require.NoError(t, table.Prune(t.Context(), 2, ""))
	require.Equal(t, "2 3 4 5", payloads(t, table))
}

func TestAnInboxNeedsAnIndexThatMakesItsKeysUnique(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `drop index inbox_source_idempotency_key_idx;
		create index on inbox (source, idempotency_key);
		create unique index on inbox (source, idempotency_key, id);
		create unique index on inbox (source, idempotency_key) where state = 'pending'`)

	_, err := table.Check(t.Context())
	var mismatch *store.MismatchError
	require.ErrorAs(t, err, &mismatch)

	run(t, table, mismatch.Script)
	_, err = table.Check(t.Context())
	require.NoError(t, err)
}

func TestAnInboxRowIsCommittedSynchronously(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `
		create function record_mode() returns trigger language plpgsql as $$ begin
			new.payload = to_jsonb(current_setting('synchronous_commit'));
			return new;
		end $$;
		create trigger record_mode before insert on inbox for each row execute function record_mode();
		do $$ begin
			execute format('alter role current_user in database %I set synchronous_commit = off', current_database());
		end $$`)
	table.Pool.Reset()

	row := store.Received{Source: "a", Key: "k", Payload: []byte("1"), Headers: map[string]string{}}
	_, err := table.Receive(t.Context(), row)
	require.NoError(t, err)
	require.Equal(t, `"on"`, payloads(t, table))
}
