package pg_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestCleanKafkaGroups(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	database := pgtest.New(t)
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(ctx, pg.Config{URL: database.URL, MaxConns: 8, Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	b := &reignBundle{T: t, ctx: ctx, url: database.URL, db: db}
	b.enthrone(uuid.New())

	clean := func() int64 {
		rows, _, err := b.fenced.CleanKafkaGroups(ctx)
		require.NoError(t, err)
		return rows
	}

	for _, age := range []string{"59 minutes", "61 minutes"} {
		b.exec(`insert into waggle.kafka_group (tenant, name, check_at) values ($1, 'g', now() - $2::text::interval)`,
			uuid.New(), age)
	}
	b.exec(`insert into waggle.kafka_member (tenant, group_name, id, instance_id, client_id, host, session_timeout,
			rebalance_timeout, size, pending, joined, synced, seen_at)
		select tenant, name, 'm', '', '', '', '1m', '1m', 0, false, false, false, check_at from waggle.kafka_group`)

	require.EqualValues(t, 1, clean())
	require.Equal(t, 1, b.count("from waggle.kafka_member"))
	require.Equal(t, 1, b.count("from waggle.kafka_group where check_at > now() - interval '1 hour'"))
}
