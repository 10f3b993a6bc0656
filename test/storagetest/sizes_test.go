package storagetest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	adminstore "waggle/feature/admin/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

// requireSize checks each report of the bytes of the only queue, which has one partition.
func (f *fixture) requireSize(want int64) {
	db := f.Env.DB
	counts, err := adminstore.CountMessages(f.Context(), db, []int64{f.number(`select id from waggle.queue`)}, false)
	require.NoError(f, err)
	require.Equal(f, want, counts[0].Bytes)

	partition := []int64{f.number(`select id from waggle.partition`)}
	for _, partitions := range [][]int64{nil, partition} {
		segments, err := adminstore.MessageSegments(f.Context(), db, adminstore.SegmentWindow{
			Filter: adminstore.MessageFilter{Tenant: tenant}, Partitions: partitions,
			Before: time.Now().Add(time.Hour), Limit: 9,
		})
		require.NoError(f, err)
		var sum int64
		for _, s := range segments {
			sum += int64(s.Bytes)
		}
		require.Equal(f, want, sum)
	}

	require.NoError(f, db.Touch(f.Context(), partition))
	_, err = db.Statistics().Refresh(f.Context())
	require.NoError(f, err)
	require.Equal(f, want, f.number(`select bytes from waggle.partition_stat`))
}

func TestSizesDoNotDependOnWhereBodiesAre(t *testing.T) {
	f := newFixture(t)
	db := f.Env.DB
	f.push("q")
	f.push("q")
	const sizeFrom = `select sum(octet_length(body)) from waggle.segment where base_offset >= $1`
	both, second := f.number(sizeFrom, 0), f.number(sizeFrom, 20)
	f.requireSize(both)

	tiered.Move(t, f.URL, memstore.New(), "q")
	testkit.RunSQL(t, f.conn, `update waggle.partition_stat set start = -1`) // counts again
	f.requireSize(both)

	queues, err := adminstore.ListAllQueues(t.Context(), db)
	require.NoError(t, err)
	objects, err := adminstore.ObjectBytes(t.Context(), db, queues)
	require.NoError(t, err)
	require.Equal(t, both, objects[queues[0].ID])

	const references = `select count(*) from waggle.segment where object_id is not null or stored_bytes is not null`
	_, err = db.DeleteRecords(t.Context(), db.History(), f.number(`select id from waggle.partition`), 20)
	require.NoError(t, err)
	require.EqualValues(t, 1, f.number(references))
	f.requireSize(second)

	_, err = db.EmptyQueue(t.Context(), f.number(`select id from waggle.queue`), time.Hour)
	require.NoError(t, err)
	require.Zero(t, f.number(references))
	f.requireSize(0)
}
