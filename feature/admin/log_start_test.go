package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/feature/admin/store"
)

func TestMessagesBelowALogStartInsideASegmentAreNotShown(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	var builder segment.Builder
	for range 4 {
		builder.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte("1")}), segment.Hash{})
	}
	var partition int64
	err := b.db.Pool().QueryRow(t.Context(), `
		with made as (insert into waggle.partition (queue_id, name) values ($1, '0') returning id)
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select id, 0, $2, 4, 1, $3, $4 from made returning partition_id`,
		queue, past, builder.IDs(), new(segment.Packer).Body(&builder, segment.Format)).Scan(&partition)
	require.NoError(t, err)
	_, err = b.db.DeleteRecords(t.Context(), b.db.History(), partition, 2)
	require.NoError(t, err)

	filter := MessageFilter{Limit: 9, From: past.Add(-time.Hour), Before: past.Add(time.Hour)}
	listed, err := b.reader.Messages(t.Context(), b.tenant, filter)
	require.NoError(t, err)
	require.Len(t, listed.Messages, 2)

	for offset, shown := range map[int64]bool{1: false, 2: true} {
		stored, _, err := store.SegmentAt(t.Context(), b.db, partition, offset)
		require.NoError(t, err)
		require.Equal(t, shown, stored.Body != nil)
	}
}
