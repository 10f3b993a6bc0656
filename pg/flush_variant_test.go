package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestEveryAppendStatementStoresTheHighestTimestamp(t *testing.T) {
	t.Parallel()
	f := newEpochFixture(t)
	b := &flushBundle{t: t, db: f.start(f.db.URL)}
	queues, err := b.db.EnsureQueues(t.Context(), []pg.NewQueue{{QueueName: pg.QueueName{Name: "q"}}}, []byte("{}"))
	require.NoError(t, err)
	b.queue = queues[0]
	appends := func(timestamps ...int64) (list []pg.Append) {
		for _, timestamp := range timestamps {
			a := b.append(b.partition("p"), -1, 0)
			a.MaxTimestamp = timestamp
			list = append(list, a)
		}
		return list
	}

	b.flush(pg.Flush{Appends: appends(1), Company: pg.Alone})
	b.flush(pg.Flush{Appends: appends(2), Company: pg.Shared})
	b.flush(pg.Flush{Appends: appends(0), Company: pg.Shared})
	b.flush(pg.Flush{Appends: appends(3, 0, -4)})
	idempotent := appends(5)
	idempotent[0].Producers = pg.ProducerBatches{}.With(pg.ProducerBatch{Producer: 1, Count: 1})
	b.flush(pg.Flush{Appends: idempotent})
	bundle := &pg.Bundle{Appends: appends(0, 6), Decide: func(*pg.BundleTx) error { return nil }}
	require.NoError(t, b.db.Bundle(t.Context(), bundle))

	stored, err := pg.ReadValue[string](t.Context(), b.db,
		"select array_agg(max_timestamp order by base_offset)::text from waggle.segment")
	require.NoError(t, err)
	require.Equal(t, "{1,2,NULL,3,NULL,-4,5,NULL,6}", stored)
	require.EqualValues(t, 1, f.number("select count(producers) from waggle.segment"))
}
