package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	adminstore "waggle/feature/admin/store"
	"waggle/pg"
	"waggle/pg/schema"
)

// requireExactBetweenPasses compares the counts by partition, which use the stored counters, with a count of all rows.
func (b *logBundle) requireExactBetweenPasses() {
	b.Helper()
	type size struct{ segments, messages, bytes int64 }
	count := func(byPartition bool) (sum size) {
		counts, err := adminstore.CountMessages(b.ctx, b.db, []int64{b.queue}, byPartition)
		require.NoError(b, err)
		for _, c := range counts {
			sum.segments += c.Segments
			sum.messages += c.Messages
			sum.bytes += c.Bytes
		}
		return sum
	}
	require.Equal(b, count(false), count(true))
}

func TestCountsStayExactWhenRecordsAreRewritten(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	db, err := pg.Open(b.ctx, pg.Config{URL: b.url, Knows: pg.Knows{System: schema.BuildKnows, Record: 2}})
	require.NoError(t, err)
	defer db.Close()

	const store = `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values ($1, $2, now(), 1, 2, '', 'short')`
	b.exec(store, b.partition, 0)
	b.refresh()
	b.exec(store, b.partition, 1)

	b.exec("update waggle.gate set record_floor = 2")
	b.exec("update waggle.queue set read_floor = 2")
	lengthen := func(_, _ int16, _ int, _ []byte) ([]byte, error) { return make([]byte, 100), nil }
	records := db.Fenced(b.reign).Records(lengthen)
	for more := true; more; {
		_, more, err = records.Run(b.ctx)
		require.NoError(t, err)
	}

	counts, err := adminstore.CountMessages(b.ctx, db, []int64{b.queue}, true)
	require.NoError(t, err)
	require.EqualValues(t, 200, counts[0].Bytes)
}
