package inbox_test

import (
	"embed"
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

//go:embed sql
var published embed.FS

var longLease = time.Hour.Milliseconds()

func statement(t *testing.T, name string) string {
	text, err := published.ReadFile("sql/" + name + ".sql")
	require.NoError(t, err)
	return string(text)
}

// newInbox returns a connection to a database with an empty inbox table.
func newInbox(t *testing.T) *pgx.Conn {
	table, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	conn := testkit.ConnectTo(t, pgtest.New(t, pgtest.Empty()).URL)
	testkit.RunSQL(t, conn, table.DDL())
	return conn
}

// fill replaces the rows with one per key, all of the source "s" and the aggregate "a".
func fill(t *testing.T, conn *pgx.Conn, keys ...string) {
	testkit.RunSQL(t, conn, `delete from inbox`)
	for _, key := range keys {
		testkit.RunSQL(t, conn, `insert into inbox (source, idempotency_key, aggregate_id, payload)
			values ('s', $1, 'a', '0')`, key)
	}
}

type claimed struct {
	id, token, key string
	attempt        int
}

// claim returns the zero value if the source "s" has no row to claim.
func claim(t *testing.T, conn *pgx.Conn) (c claimed) {
	row := conn.QueryRow(t.Context(), statement(t, "claim"), "s", longLease)
	err := row.Scan(&c.id, &c.token, &c.key, nil, nil, nil, nil, &c.attempt)
	if !errors.Is(err, pgx.ErrNoRows) {
		require.NoError(t, err)
	}
	return c
}

func TestOnlyALiveClaimChangesARow(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)

	for name, extra := range map[string][]any{
		"complete": nil,
		"renew":    {longLease},
		"retry":    {"failure", 0},
		"dead":     {"failure"},
	} {
		t.Run(name, func(t *testing.T) {
			changes := func(id, token string) bool {
				tag, err := conn.Exec(t.Context(), statement(t, name), append([]any{id, token}, extra...)...)
				require.NoError(t, err)
				return tag.RowsAffected() > 0
			}
			fill(t, conn, "1")

			first := claim(t, conn)
			testkit.RunSQL(t, conn, `update inbox set lease_expires_at = now()`)
			require.False(t, changes(first.id, first.token), "the lease has expired")

			second := claim(t, conn)
			require.Equal(t, 1, second.attempt, "a takeover counts as a failed attempt")
			require.False(t, changes(first.id, first.token), "another worker holds the row")
			require.False(t, changes(uuid.NewString(), second.token), "the token belongs to another row")
			require.True(t, changes(second.id, second.token))
		})
	}
}

func TestAClaimTakesTheOldestRowThatMayRun(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	const (
		leased  = `state = 'processing', lease_expires_at = now() + interval '1 day'`
		delayed = `scheduled_at = now() + interval '1 day'`
	)

	// Each case changes one of the rows "1" and "2", which share an aggregate.
	for name, test := range map[string]struct{ row, change, want string }{
		"the older row goes first":            {"2", `created_at = now() - interval '1 day'`, "2"},
		"age orders aggregates":               {"2", `created_at = now() - interval '1 day', aggregate_id = 'b'`, "2"},
		"another source is left alone":        {"1", `source = 'other', aggregate_id = null`, "2"},
		"another source blocks nothing":       {"1", `source = 'other', ` + leased, "2"},
		"another aggregate blocks nothing":    {"1", `aggregate_id = 'b', ` + leased, "2"},
		"a pushed row is left alone":          {"1", `consumption = 'push', aggregate_id = null`, "2"},
		"a processed row is finished":         {"1", `state = 'processed', lease_expires_at = now()`, "2"},
		"a dead row blocks nothing":           {"1", `state = 'dead'`, "2"},
		"a leased row blocks later ones":      {"1", leased, ""},
		"a leased row blocks earlier ones":    {"2", leased, ""},
		"a delayed row blocks later ones":     {"1", delayed, ""},
		"a delayed row blocks only its own":   {"1", `aggregate_id = null, ` + delayed, "2"},
		"an expired claim keeps its position": {"1", `state = 'processing', lease_expires_at = now()`, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			fill(t, conn, "1", "2")
			testkit.RunSQL(t, conn, `update inbox set `+test.change+` where idempotency_key = $1`, test.row)
			require.Equal(t, test.want, claim(t, conn).key)
		})
	}
}

func TestAnUncommittedClaimBlocksOnlyItsAggregate(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1", "2", "3")
	testkit.RunSQL(t, conn, `update inbox set aggregate_id = 'b' where idempotency_key = '3'`)

	testkit.RunSQL(t, conn, `begin`)
	require.Equal(t, "1", claim(t, conn).key)

	other := testkit.ConnectTo(t, conn.Config().ConnString())
	testkit.RunSQL(t, other, `set lock_timeout = '5s'`)
	require.Equal(t, "3", claim(t, other).key)
}
