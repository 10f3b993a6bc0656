package pg

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// A rewritten segment has the job's transaction ID, so it cannot be told from one that the lost commit wrote.
func TestALostCommitMayHaveWrittenAnySegmentOfACompactedQueue(t *testing.T) {
	t.Parallel()
	conn, err := pgtest.Connect(t.Context(), pgtest.New(t).URL)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()

	_, err = conn.Exec(t.Context(), `
		insert into waggle.queue (tenant, name, options)
		values (gen_random_uuid(), 'plain', '{}'), (gen_random_uuid(), 'compacted', '{"everCompacted": true}'),
		       (gen_random_uuid(), 'tiered', '{"everTiered": true}');
		insert into waggle.partition (queue_id, name) select id, name from waggle.queue;
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select id, 0, now(), 1, 3, '', 'x' from waggle.partition`)
	require.NoError(t, err)

	query := "select p.name from (" + statement("flush_written") + ") w " +
		"join waggle.partition p on p.id = w.partition_id"
	rows, err := conn.Query(t.Context(), query, 0, []int64{1, 2, 3}, time.Now().Add(-time.Hour))
	require.NoError(t, err)
	doubtful, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	require.Equal(t, []string{"compacted", "tiered"}, doubtful)
}
