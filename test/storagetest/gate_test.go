package storagetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/testkit"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

func TestTieringNeedsTheStoreOnEveryBroker(t *testing.T) {
	f := newFixture(t)
	db := f.Env.DB
	f.register("fit", "s3://b")
	bare := f.register("bare", "")
	var conflict *broker.StorageConflictError
	require.ErrorAs(t, f.configure("q", toTiered), &conflict)
	require.Equal(t, []string{"bare (v)"}, conflict.Brokers)
	require.ErrorAs(t, f.preview("new", toTiered), &conflict)

	require.NoError(t, cluster.Leave(t.Context(), db, bare))
	mistyped := f.register("mistyped", "s3://c")
	require.ErrorContains(t, f.configure("q", toTiered), "the same bucket and prefix")

	require.NoError(t, cluster.Leave(t.Context(), db, mistyped))
	require.NoError(t, f.preview("q", toTiered))
	require.Equal(t, 1, f.floor())
	require.NoError(t, f.configure("q", toTiered))
	require.True(t, f.isTiered("q"))

	f.register("late", "")
	require.NoError(t, f.configure("q", options{"storage": "tiered", "paused": true}))
}

func TestReplaceKeepsTheStorage(t *testing.T) {
	f := newFixture(t)
	f.useDefaults(`{"storage": "database"}`)
	require.NoError(t, f.configure("q", toTiered))

	for _, sent := range []options{nil, {"storage": "segments"}} {
		request := broker.ConfigureRequest{Tenant: tenant, Queue: "q", Replace: true, Options: sent}
		_, err := f.Env.Broker.Configure(t.Context(), request)
		require.NoError(t, err)
		require.True(t, f.isTiered("q"))
	}
}

func TestCompactionExcludesTiering(t *testing.T) {
	f := newFixture(t)
	compact := options{"compaction": true}
	var conflict *broker.StorageConflictError
	require.NoError(t, f.configure("compacted", compact))
	require.ErrorAs(t, f.configure("compacted", toTiered), &conflict)

	require.NoError(t, f.configure("q", toTiered))
	require.ErrorAs(t, f.configure("q", compact), &conflict)
	for _, validateOnly := range []bool{true, false} {
		_, err := f.Env.Broker.AlterTopic(t.Context(), broker.TopicRequest{
			Tenant: tenant, Name: "q", ValidateOnly: validateOnly,
			Change: func(broker.Options) (options, error) { return compact, nil },
		})
		require.ErrorAs(t, err, new(*broker.InvalidOptionError))
	}

	f.push("q")
	tiered.Move(t, f.URL, memstore.New(), "q")
	require.NoError(t, f.configure("q", toDatabase))
	require.ErrorAs(t, f.configure("q", compact), &conflict)
	require.ErrorAs(t, f.preview("q", compact), &conflict)

	_, err := f.Env.DB.EmptyQueue(t.Context(), f.number(`select id from waggle.queue where name = 'q'`), 0)
	require.NoError(t, err)
	require.NoError(t, f.configure("q", compact))
}

func TestADefaultOfTieredYieldsWhereItWouldBeRefused(t *testing.T) {
	f := newFixture(t)
	f.useDefaults(`{"storage": "tiered"}`)
	f.push("pushed")
	require.True(t, f.isTiered("pushed"))
	require.NoError(t, f.configure("configured", nil))
	require.True(t, f.isTiered("configured"))

	require.NoError(t, f.configure("chosen", toDatabase))
	require.False(t, f.isTiered("chosen"))
	require.NoError(t, f.configure("compacted", options{"compaction": true}))
	require.False(t, f.isTiered("compacted"))
	f.register("bare", "")
	f.push("later")
	require.False(t, f.isTiered("later"))

	_, err := broker.ParseQueueDefaults(`{"storage": "tiered", "compaction": true}`)
	require.ErrorContains(t, err, "cannot be combined")
}

func TestTheFloorDropsAfterTheLastBodyIsBack(t *testing.T) {
	f := newFixture(t)
	m, store := f.migration(), memstore.New()
	require.NoError(t, f.configure("q", toTiered))
	f.push("q")
	object := tiered.Move(t, f.URL, store, "q")
	fenced, _ := f.Lead(t)
	rewrite := func() {
		job := fenced.Records(segment.Reformat)
		for more := true; more; {
			var err error
			_, more, err = job.Run(t.Context())
			require.NoError(t, err)
		}
	}

	_, err := m.RecordsDown(t.Context(), schema.Queues{}, 4)
	require.ErrorContains(t, err, "storage=database")
	require.NoError(t, f.configure("q", toDatabase))
	_, err = m.RecordsDown(t.Context(), schema.Queues{}, 4)
	require.NoError(t, err)
	rewrite()
	require.Equal(t, 5, f.floor())

	// The scan passes over this row, as it would over a reference that was written behind it.
	testkit.RunSQL(t, f.conn, `update waggle.segment set format = 4`)
	rewrite()
	require.Equal(t, 5, f.floor())

	const bringBack = `update waggle.segment set body = $1, format = 5, object_id = null, stored_bytes = null`
	testkit.RunSQL(t, f.conn, bringBack, store.Bytes(object))
	rewrite()
	require.Equal(t, 4, f.floor())
	require.Len(t, f.Consume(t, tenant, "q"), 20)
}
