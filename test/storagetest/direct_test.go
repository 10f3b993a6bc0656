package storagetest

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/schema"
)

var toDirect = options{"storage": "direct"}

func TestADirectQueueLocksEarlierReleasesOut(t *testing.T) {
	const before = migration.DirectWrites - 1
	f := newFixture(t)
	f.LowerFloor(t)
	m, db := f.migration(), f.Env.DB
	old := pg.Registration{StartID: uuid.New(), Name: "old", Build: schema.ThisBuild("0.5.0"), ObjectStore: "s3://b"}
	old.Build.Knows = before
	require.NoError(t, db.Admit(t.Context(), old))
	require.NoError(t, f.configure("q", toTiered))
	require.ErrorContains(t, f.configure("q", toDirect), "storage=direct needs a finished upgrade: upgrade old (0.5.0)")
	require.ErrorAs(t, f.preview("q", toDirect), new(*broker.StorageConflictError))

	require.NoError(t, db.Leave(t.Context(), old.StartID))
	bare := f.register("bare", "")
	require.ErrorContains(t, f.configure("q", toDirect), "storage=direct needs the object store")
	require.NoError(t, db.Leave(t.Context(), bare))
	require.NoError(t, f.preview("q", toDirect))
	require.EqualValues(t, before, f.number(`select system_floor from waggle.gate`))

	require.NoError(t, f.configure("q", toDirect))
	require.ErrorAs(t, db.Admit(t.Context(), old), new(*schema.GateError))
	_, err := m.Down(t.Context(), before)
	require.ErrorContains(t, err, "configure QUEUE storage=tiered")
	_, err = m.RecordsDown(t.Context(), schema.Queues{}, 4)
	require.ErrorContains(t, err, "storage=database")

	f.register("bare", "")
	require.NoError(t, f.configure("q", toTiered))
	_, err = m.Down(t.Context(), before)
	require.NoError(t, err)
	require.NoError(t, db.Admit(t.Context(), old))
	err = f.configure("q", toDirect)
	require.ErrorIs(t, err, broker.ErrNotFinalized)
	require.ErrorContains(t, err, "storage=direct")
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
