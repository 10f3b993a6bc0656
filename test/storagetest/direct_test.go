package storagetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

var toDirect = options{"storage": "direct"}

func TestADirectQueueNeedsTheStoreAndItsFormat(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.configure("q", toTiered))
	bare := f.register("bare", "")
	require.ErrorContains(t, f.configure("q", toDirect), "storage=direct needs the object store")
	require.ErrorAs(t, f.preview("q", toDirect), new(*broker.StorageConflictError))

	require.NoError(t, cluster.Leave(t.Context(), f.Env.DB, bare))
	require.NoError(t, f.preview("q", toDirect))
	require.NoError(t, f.configure("q", toDirect))
	_, err := f.migration().RecordsDown(t.Context(), schema.Queues{}, 4)
	require.ErrorContains(t, err, "storage=database")

	f.register("bare", "")
	require.NoError(t, f.configure("q", toTiered))
}

func TestCompactionWaitsForDirectWrites(t *testing.T) {
	f := newFixture(t)
	compact := options{"compaction": true}
	require.NoError(t, f.configure("compacted", compact))
	require.ErrorContains(t, f.configure("compacted", toDirect), "storage=direct cannot be combined")

	require.NoError(t, f.configure("q", toDirect))
	require.ErrorContains(t, f.configure("q", compact), "storage=direct")
	require.ErrorContains(t, f.configure("q", options{"compaction": true, "storage": "database"}), "storage=direct")

	testkit.RunSQL(t, f.conn, `insert into waggle.object (queue_id, size, name) select id, 1, name from waggle.queue`)
	require.NoError(t, f.configure("q", toDatabase))
	require.ErrorAs(t, f.configure("q", compact), new(*broker.StorageConflictError))
	testkit.RunSQL(t, f.conn, `update waggle.object set delete_after = now()`)
	require.NoError(t, f.preview("q", compact))
	testkit.RunSQL(t, f.conn, `update waggle.object set delete_after = null, complete = true`)
	require.NoError(t, f.configure("q", compact))
}

func TestADefaultOfDirectYieldsWhereItWouldBeRefused(t *testing.T) {
	const direct = `select count(*) from waggle.queue where options @> '{"storage": "direct", "everTiered": true}'`
	f := newFixture(t)
	f.useDefaults(`{"storage": "direct"}`)
	f.push("pushed")
	require.EqualValues(t, 1, f.number(direct))

	require.NoError(t, f.configure("compacted", options{"compaction": true}))
	f.register("bare", "")
	f.push("later")
	require.EqualValues(t, 1, f.number(direct))
}
