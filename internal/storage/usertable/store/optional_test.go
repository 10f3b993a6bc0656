package store_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/store"
)

func TestOptionalColumnsAreFilledWhereTheyFit(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	const id = "0b9f6c1e-5d5c-4b0a-9a43-7f1f4d7a2c11"

	for _, test := range []struct{ change, correlationID, want string }{
		{`alter updated_at drop default`, "c", `updated_at > now() - interval '1 hour' and correlation_id = 'c'`},
		{`alter correlation_id set not null`, "", `correlation_id::uuid is not null`},
		{`alter correlation_id type varchar(3)`, "äbcd", `correlation_id = 'äbc'`},
		{`alter correlation_id type uuid using null`, id, `correlation_id = '` + id + `'`},
		{`alter correlation_id type uuid using null`, "c", `correlation_id is not null`},
		{`alter correlation_id type bigint using null`, "c", `correlation_id is null`},
		{`drop correlation_id, add correlation_id text generated always as ('g') stored`, "c", `correlation_id = 'g'`},
		{`drop updated_at, drop correlation_id`, "c", `true`},
		{`drop updated_at, add updated_at bigint`, "c", `updated_at is null`},
	} {
		t.Run(test.change, func(t *testing.T) {
			run(t, table, `drop table inbox;`+table.DDL()+`alter table inbox `+test.change)
			table.Pool.Reset()
			_, err := table.Check(t.Context())
			require.NoError(t, err)

			row := received("k", "a")
			row.CorrelationID = test.correlationID
			_, err = table.Receive(t.Context(), row)
			require.NoError(t, err)
			require.NoError(t, table.Prune(t.Context(), 1, "s"))
			holds(t, table, test.want+" from inbox")
		})
	}
}

func TestUpdatedAtFollowsTheMapping(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	remap := func(mapping map[string]string) {
		described, err := usertable.New(usertable.Inbox, "", mapping)
		require.NoError(t, err)
		table.Table = described
	}

	remap(map[string]string{"updatedAt": "changed"})
	_, err := table.Check(t.Context())
	require.ErrorContains(t, err, `add column "changed"`, "a renamed column must exist")

	remap(map[string]string{"createdAt": "updated_at"})
	run(t, table, `drop table inbox;`+table.DDL())
	_, err = table.Receive(t.Context(), received("k", "a"))
	require.NoError(t, err, "the name belongs to another column")
}

func TestPruningAnInboxCountsFromTheLastChange(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, `alter table inbox alter updated_at drop not null;
		insert into inbox (payload, idempotency_key, source, state, created_at, updated_at, processed_at)
		select to_jsonb(n), n, source, state, now() - interval '9 days',
			now() - make_interval(days => updated), now() - make_interval(days => processed)
		from (values (1, 'a', 'processed', 3, 3), (2, 'a', 'processed', null, 3),
			(3, 'a', 'processed', 1, 3), (4, 'a', 'processed', 9, 1), (5, 'a', 'processed', null, 1),
			(6, 'b', 'processed', 3, 3), (7, 'a', 'pending', 3, null), (8, 'a', 'dead', 3, null)
		) v (n, source, state, updated, processed)`)

	require.NoError(t, table.Prune(t.Context(), 2, "a"))
	require.Equal(t, "3 4 5 6 7 8", payloads(t, table))
}

func requireClean(t *testing.T, header string) {
	id := store.CorrelationID(header)
	require.True(t, utf8.ValidString(id))
	require.False(t, strings.ContainsFunc(id, unicode.IsControl))
	require.LessOrEqual(t, utf8.RuneCountInString(id), 128)
	require.Equal(t, id, store.CorrelationID(id))
}

func TestCorrelationIDsAreCleaned(t *testing.T) {
	t.Parallel()
	require.Equal(t, "a b", store.CorrelationID("\x00 a\r\n \xffb\t "))
	require.Equal(t, strings.Repeat("ä", 128), store.CorrelationID(strings.Repeat("ä", 200)))

	random := rand.NewChaCha8([32]byte{1})
	for length := range 500 {
		header := make([]byte, length)
		_, _ = random.Read(header) // never fails
		requireClean(t, string(header))
	}
}

func FuzzCorrelationID(f *testing.F) {
	f.Add(" a\x00\xff ")
	f.Fuzz(requireClean)
}
