package doctor

import (
	"context"
	"errors"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	tieringstore "waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

func TestObjectStorageIsExamined(t *testing.T) {
	t.Parallel()
	plane, store := featuretest.New(t), memstore.New()
	require.NoError(t,
		cluster.Admit(t.Context(), plane.Env.DB, cluster.Registration{Name: "bare", Build: schema.ThisBuild("v")}))
	execute(t, plane.URL, `
		update waggle.gate set record_floor = 5;
		insert into waggle.queue (tenant, name, options, write_format, read_floor)
		values (gen_random_uuid(), 'q', '{"storage": "tiered", "everTiered": true}', 5, 5);
		insert into waggle.object (queue_id, size, name, complete) select id, 2048, 'other/1/a', true from waggle.queue;
		update waggle.object_state set location = 's3://recorded', deletion_stopped = 'a copy', move_error = 'denied';
		alter table waggle.queue alter column id restart`)

	config := Config{LookAtDatabase: true, DirectURL: plane.URL}
	report := examine(t, config)
	require.Contains(t, requireFinding(t, report, "object-store-untested").Text, "s3://recorded")
	require.Contains(t, requireFinding(t, report, "object-store-missing").Text, "bare")
	require.Contains(t, requireFinding(t, report, "tiering-behind").Text, "denied")
	require.Contains(t, requireFinding(t, report, "object-deletion-stopped").Text, "a copy")
	require.Contains(t, requireFinding(t, report, "objects-inherited").Text, "1 object (2 KiB)")

	execute(t, plane.URL, `update waggle.queue set options = options || '{"storage": "direct"}'`)
	require.NoError(t, tieringstore.WriteFallback(t.Context(), plane.Env.DB, uuid.Nil, "stalled"))
	config.ObjectStore = store
	report = examine(t, config)
	require.Contains(t, requireFinding(t, report, "object-store-failing").Text, "WG0970")
	require.Contains(t, requireFinding(t, report, "direct-fallback").Text, "stalled")
	require.Empty(t, store.Names())
	require.True(t, report.Has("sequences-behind"), "the first examination has repaired nothing")

	store.Fail(errors.New("no route"))
	report = examine(t, Config{ObjectStore: store})
	require.Contains(t, requireFinding(t, report, "object-store-failing").Text, "no route")
}

type storeWithRules struct{ objectstore.Store }

func (storeWithRules) CheckRules(context.Context) objectstore.RuleReport {
	return objectstore.RuleReport{
		Unsafe: []string{"expires"}, VersionsKept: []string{"versioning"}, Unknown: []string{"denied"},
	}
}

func TestBucketRulesAreExamined(t *testing.T) {
	t.Parallel()
	report := examine(t, Config{ObjectStore: storeWithRules{memstore.New()}})
	require.Equal(t, "expires", requireFinding(t, report, "object-lifecycle-unsafe").Text)
	require.Equal(t, "versioning", requireFinding(t, report, "object-versions-kept").Text)
	require.Equal(t, "denied", requireFinding(t, report, "object-lifecycle-unknown").Text)
}
