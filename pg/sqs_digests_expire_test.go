package pg_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestExpireSQSDigests(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	database := pgtest.New(t)
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(ctx, pg.Config{URL: database.URL, MaxConns: 8, Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	b := &reignBundle{T: t, ctx: ctx, url: database.URL, db: db}
	b.enthrone(uuid.New())

	expire := func(wantRows int, wantMore bool) {
		t.Helper()
		rows, more, err := b.fenced.ExpireSQSDigests(ctx)
		require.NoError(t, err)
		require.EqualValues(t, wantRows, rows)
		require.Equal(t, wantMore, more)
	}
	insert := func(queue, count int, expiresIn string) {
		b.exec(`insert into waggle.sqs_digest (queue_id, digest, message_id, expires_at)
			select $1, gen_random_uuid(), gen_random_uuid(), now() + $3::text::interval from generate_series(1, $2)`,
			queue, count, expiresIn)
	}

	const expired, live, renewed = 1, 2, 3
	insert(expired, 5001, "-1 second")
	insert(live, 1, "1 hour")
	insert(renewed, 1, "-1 hour")

	// A send has renewed the oldest row, and has not committed yet.
	conn, err := pgtest.Connect(ctx, database.URL)
	require.NoError(t, err)
	defer func() { _ = conn.Close(ctx) }()
	send, err := conn.Begin(ctx)
	require.NoError(t, err)
	_, err = send.Exec(ctx, `update waggle.sqs_digest set expires_at = now() + '1 hour' where queue_id = $1`, renewed)
	require.NoError(t, err)

	expire(5000, true)
	expire(1, false)
	require.NoError(t, send.Commit(ctx))
	expire(0, false)
	require.Equal(t, 2, b.count("from waggle.sqs_digest where queue_id in (2, 3)"))

	insert(expired, 1, "-1 second")
	deposed := b.fenced
	b.enthrone(uuid.New())
	_, _, err = deposed.ExpireSQSDigests(ctx)
	require.ErrorAs(t, err, new(*pg.FencedError))
	expire(1, false)
}
