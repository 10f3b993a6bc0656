package pg

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

const insertSegment = `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
	values (1, 0, clock_timestamp(), 1, 1, '', '') returning created_at`

func openPools(t *testing.T, url string) *DB {
	t.Helper()
	db, err := Open(t.Context(), Config{URL: url, ApplicationName: "waggle self", MaxConns: 4, Knows: Knows{System: 1000, Record: 1000}})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return db
}

// leaveOpen runs a query that returns a timestamp, as the broker "peer", and does not commit.
func leaveOpen(t *testing.T, url, query string) (tx pgx.Tx, stamp time.Time) {
	t.Helper()
	conn, err := Connect(t.Context(), url, "waggle peer")
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close(context.Background()) })
	tx, err = conn.Begin(t.Context())
	require.NoError(t, err)
	require.NoError(t, tx.QueryRow(t.Context(), query).Scan(&stamp))
	return tx, stamp
}

func awaitSafePointAfter(t *testing.T, db *DB, stamp time.Time) {
	t.Helper()
	require.Eventually(t, func() bool {
		at, err := db.SafePoint(t.Context())
		return err == nil && at.After(stamp)
	}, 30*time.Second, 50*time.Millisecond)
}

func TestSafePointWaitsForHiddenWriters(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][]string{
		"two logins": nil, "set role": {"role = " + pgtest.Role}, "no activity tracking": {"track_activities = off"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			database := pgtest.New(t)
			_, writer := database.NewLogin(t, settings...)
			reader := writer
			if settings == nil {
				_, reader = database.NewLogin(t)
			}
			running := openPools(t, reader)
			before, err := running.SafePoint(t.Context())
			require.NoError(t, err)
			tx, stamp := leaveOpen(t, writer, insertSegment)
			var at time.Time
			require.Eventually(t, func() bool {
				var age time.Duration
				at, age, err = running.SafePointAge(t.Context())
				return err == nil && at.Add(age).Sub(stamp) > safeMargin*3/2
			}, 30*time.Second, 50*time.Millisecond)
			require.WithinRange(t, at, before, stamp)

			started := openPools(t, reader)
			at, err = started.SafePoint(t.Context())
			require.NoError(t, err)
			require.Less(t, at, stamp, "a broker that starts during the transaction")
			poll, err := started.PollPoint(t.Context(), time.Second)
			require.NoError(t, err)
			require.Len(t, poll.Late, 1)
			require.Greater(t, poll.Since, stamp)

			require.NoError(t, tx.Commit(t.Context()))
			awaitSafePointAfter(t, running, stamp)
			awaitSafePointAfter(t, started, stamp)
		})
	}
}

func TestSafePointIgnoresUnrelatedTransactions(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	leaveOpen(t, pgtest.New(t).URL, insertSegment) // the same table OID in another database
	_, stamp := leaveOpen(t, database.URL, "select clock_timestamp() from pg_current_xact_id(), (select count(*) from waggle.segment) s")
	awaitSafePointAfter(t, openPools(t, database.URL), stamp)
}
