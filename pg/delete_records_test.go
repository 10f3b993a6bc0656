package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	adminstore "waggle/feature/admin/store"
	"waggle/pg"
)

func (b *logBundle) deleteRecords(offset int64) int64 {
	b.Helper()
	start, err := b.db.DeleteRecords(b.ctx, b.db.History(), b.partition, offset)
	require.NoError(b, err)
	return start
}

// requireRetained compares the kept counters, and a full count, with the expected number of messages and bodies.
func (b *logBundle) requireRetained(messages, segments int64) {
	b.Helper()
	b.refresh()
	b.requireCounted()
	counts, err := adminstore.ReadQueueCounts(b.ctx, b.db, []int64{b.queue})
	require.NoError(b, err)
	got := counts[0]
	require.Equal(b, []int64{messages, messages, segments}, []int64{got.Messages, got.Pending, got.Segments})
}

func TestRetentionFollowsALogStartInsideASegment(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{"retentionEnabled":true,"retentionSeconds":600}`)
	b.segmentIn(b.partition, 0, 2*hour)
	b.segmentIn(b.partition, 10, 2*hour)
	b.segmentIn(b.partition, 20, 0)
	cursor := b.group("g", 2)
	require.NoError(t, b.db.Touch(b.ctx, []int64{b.partition}))
	b.refresh()

	require.EqualValues(t, 14, b.deleteRecords(14))
	require.EqualValues(t, 14, b.deleteRecords(5), "the start never goes back")
	require.EqualValues(t, 14, b.deleteRecords(31), "nor beyond the end")
	b.requireRetained(16, 2)
	var committed int64
	b.queryRow("select committed from waggle.cursor where id = $1", []any{&committed}, cursor)
	require.EqualValues(t, 13, committed)

	_, err := b.fenced.Retention().Run(b.ctx)
	require.NoError(t, err)
	b.requireRetained(10, 1)

	b.deleteRecords(27)
	removed, err := b.db.EmptyQueue(b.ctx, b.queue, hour)
	require.NoError(t, err)
	require.EqualValues(t, 3, removed)
	b.requireRetained(0, 0)
}

func TestRetentionKeepsTheRowThatHoldsTheLogStart(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	for base := int64(0); base < 30; base += 10 {
		b.segmentIn(b.partition, base, 2*hour)
	}
	b.exec("update waggle.segment set body = null where base_offset = 10") // as compaction does
	b.deleteRecords(15)

	_, _, err := b.fenced.Retention().Forget(b.ctx)
	require.NoError(t, err)
	var first int64
	b.queryRow("select min(base_offset) from waggle.segment", []any{&first})
	require.EqualValues(t, 10, first)
}

func TestDeleteRecordsTakesManySegmentsAndOnlyItsOwnPartition(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select $1, n * 10, now(), 10, 1, '\x00', '\x01' from generate_series(0, 599) n`, b.partition)
	_, other := b.addQueue("other", `{}`)
	b.segmentIn(other, 0, 0)

	_, err := b.db.DeleteRecords(b.ctx, b.db.History()+1, b.partition, 10)
	require.ErrorContains(t, err, "replaced")
	_, err = b.db.DeleteRecords(b.ctx, b.db.History(), other+1, 10)
	require.ErrorIs(t, err, pg.ErrPartitionGone)

	require.EqualValues(t, 5991, b.deleteRecords(5991))
	var bodies int64
	b.queryRow("select count(body) from waggle.segment", []any{&bodies})
	require.EqualValues(t, 2, bodies)
}
