package tiering_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/tiering"
	"waggle/feature/tiering/store"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

const markedQueues = "queue where options ? 'everTiered'"

func TestADirectQueueIsTiered(t *testing.T) {
	f := newFixture(t)
	f.configure("q", options{"storage": "direct"})
	require.NoError(t, store.FinishReturn(f.ctx, f.fenced, f.status().Queues[0].ID))
	require.Equal(t, 1, f.count(markedQueues))

	f.push("q", "p", 1000, 1000)
	require.EqualValues(t, 2, f.move())

	// The mover has not seen the references of direct writes.
	f.exec("delete from waggle.tier_partition")
	require.Zero(t, f.move())
	require.Zero(t, f.status().Lag)
}

func TestTheReturnFindsAReferenceThatCommitsLate(t *testing.T) {
	f := newTiered(t)
	f.exec("create temporary table late as select * from waggle.segment")
	f.exec("delete from waggle.segment")
	f.exec("update waggle.object set complete = false")
	f.push("q", "other", 1000)
	f.move()

	f.configure("q", options{"storage": "database"})
	mover := f.mover()
	require.EqualValues(t, 1, f.settle(mover))
	require.Equal(t, 1, f.count(markedQueues))

	f.exec("insert into waggle.segment select * from late")
	require.EqualValues(t, 2, f.settle(mover))
	require.Equal(t, 1, f.count(markedQueues))

	// The broker has died before it could complete the object.
	f.sweepAround(day)
	f.settle(mover)
	require.Zero(t, f.count(markedQueues))
}

func (f *fixture) findingsText() string {
	findings, err := tiering.CurrentFindings(f.ctx, f.db)
	require.NoError(f.t, err)

	var lines []string
	for _, finding := range findings {
		lines = append(lines, finding.Name+" "+finding.Summary)
	}
	return strings.Join(lines, "\n")
}

func TestAFallbackIsReportedWhileItsBrokerLives(t *testing.T) {
	const reports = "setting where name like 'fallback:%'"
	f := newFixture(t)
	f.configure("q", options{"storage": "direct"})
	entry := cluster.Registration{
		StartID: uuid.New(), Name: "b1", Build: schema.ThisBuild("v"),
		ObjectStore: "s3://b/p",
	}
	require.NoError(t, cluster.Admit(f.ctx, f.db, entry))
	f.exec("update waggle.broker set seen_at = now() + interval '1 hour'")

	var current error
	reporter := f.service.FallbackReporter(entry.StartID, func() error { return current })
	report := func(failure error, history pg.History) {
		current = failure
		require.NoError(t, reporter.Report(f.ctx, history))
	}
	report(nil, 1)
	require.Zero(t, f.count(reports))
	report(errOutage, 1)
	require.Regexp(t, "^direct-fallback .* b1: the bucket is down$", f.findingsText())

	f.exec("delete from waggle." + reports)
	report(errOutage, 1)
	require.Zero(t, f.count(reports), "nothing has changed")
	report(errOutage, 2)
	require.NotEmpty(t, f.findingsText(), "a failover may have lost the report")
	report(nil, 2)
	require.Empty(t, f.findingsText())

	report(errors.New("\x00\xff"+strings.Repeat("é", 5000)), 2)
	require.NoError(t, store.WriteFallback(f.ctx, f.db, uuid.New(), ""))
	require.LessOrEqual(t, len(f.status().Fallbacks[0].Reason), 1000)

	f.exec("update waggle.broker set left_at = now()")
	require.Empty(t, f.findingsText())
	f.exec("update waggle.broker set left_at = null, seen_at = now() - interval '1 hour'")
	require.Empty(t, f.findingsText())

	f.exec("delete from waggle.broker")
	require.NoError(t, store.WriteFallback(f.ctx, f.db, uuid.New(), ""))
	require.Equal(t, 1, f.count(reports))
}

func TestInheritedObjectsAreFoundWithoutCounting(t *testing.T) {
	f := newFixture(t)
	f.exec("insert into waggle.object (queue_id, size, name) select 1, 1, unnest('{a/1,a/2,b/1,c/1}'::text[])")
	for owned, want := range map[string]bool{"a b c": false, "a b": true, "a c": true, "b c": true} {
		got, err := store.HasInherited(f.ctx, f.db, strings.Fields(owned))
		require.NoError(t, err)
		require.Equal(t, want, got, owned)
	}
}
