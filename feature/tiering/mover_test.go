package tiering_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/tiering"
	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/tiered"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestOldBodiesMoveAndComeBack(t *testing.T) {
	f := newFixture(t)
	f.push("plain", "p", 1000)
	f.push("q", "b", 1000, 1, 1000)
	f.push("q", "a", 5000)
	f.pushYoung("q", "a", 1000)
	f.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values (-7, 0, '1000-01-01 BC', 1, 1, '', repeat('staged', 100)::bytea)`)
	before := f.rows()
	size := f.status().DatabaseBytes

	m := f.mover()
	require.EqualValues(t, 3, f.settle(m))
	require.Len(t, f.bucket.objects(), 1)
	require.Equal(t, before, f.resolved())
	report := f.status()
	require.Equal(t, tiering.Amount{Count: 1, Bytes: report.TieredBytes}, report.Objects)
	require.Equal(t, size, report.DatabaseBytes+report.TieredBytes)
	require.Zero(t, report.Lag)

	f.configure("q", options{"storage": "database"})
	f.exec("update waggle.queue set version = 100")
	require.EqualValues(t, 3, f.settle(m))
	require.Equal(t, before, f.rows())
	require.Zero(t, f.count("segment where object_id is not null or stored_bytes is not null"))
	require.Equal(t, 1, f.count("queue where version = 101 and not options ? 'everTiered'"))

	f.configure("q", options{"storage": "tiered"})
	require.EqualValues(t, 3, f.settle(m))
}

func TestLaterSegmentsAreFoundWithoutAWalk(t *testing.T) {
	f := newTiered(t)
	m := f.mover()
	f.settle(m)

	f.pushYoung("q", "p", 1000)
	f.pushYoung("q", "new", 1000)
	require.Zero(t, f.settle(m))
	f.ageSegments()
	require.EqualValues(t, 2, f.settle(m))
	require.Zero(t, f.count("tier_partition where waiting_since is not null"))
}

func TestObjectsAreFullAndQueuesTakeTurns(t *testing.T) {
	f := newFixture(t)
	const limit = 256 << 10
	reader := objectread.New(objectread.Config{Store: f.bucket, MemoryBytes: 8 * limit})
	t.Cleanup(reader.Close)
	f.use(reader)
	f.fill(3, 600, 256)
	f.configure("large", options{"storage": "tiered"})
	f.push("large", "p", 5*limit)
	before := f.rows()

	var uploads []string
	f.bucket.SetHook(func(_ context.Context, operation, name string) error {
		if operation == "put" && isData(name) {
			require.Positive(t, reader.Transfers().Used())
			uploads = append(uploads, name)
		}
		return nil
	})
	require.EqualValues(t, 1801, f.move())
	require.Len(t, uploads, 3)
	require.Len(t, f.bucket.Bytes(uploads[0]), limit)
	require.Greater(t, len(f.bucket.Bytes(uploads[1])), 4*limit)
	require.Zero(t, reader.Transfers().Used())
	require.Equal(t, before, f.resolved())

	runs := map[int64]int{}
	for _, r := range f.rows()[:1800] {
		to, err := objectref.Parse(r.Body)
		require.NoError(t, err)
		runs[(to.RunEnd-to.RunStart)/256]++
	}
	require.Equal(t, map[int64]int{600: 1200, 424: 424, 176: 176}, runs)
}

func TestBodiesLeftToRetentionMoveWhenItIsExtended(t *testing.T) {
	f := newFixture(t)
	f.configure("q", options{"retentionEnabled": true, "retentionSeconds": 4*3600 + 1800})
	f.push("q", "p", 1000)
	f.push("q", "p", 1000)
	m := f.mover()
	require.EqualValues(t, 1, f.settle(m))

	f.configure("q", options{"retentionSeconds": 86400})
	require.EqualValues(t, 1, f.settle(m))
	require.Equal(t, 2, f.references())
}

func TestAFailedUploadIsReportedAndRepeated(t *testing.T) {
	f := newFixture(t)
	f.configure("second", options{"storage": "tiered"})
	f.push("q", "p", 1000, 1000)
	f.push("second", "p", 1000)

	f.bucket.duringUpload(func() error { return errOutage })
	require.ErrorIs(t, f.tryMove(), errOutage)
	require.Equal(t, 1, f.references(), "the second queue is served")
	require.Contains(t, f.status().LastError, errOutage.Error())
	require.Greater(t, f.status().Lag, time.Hour)
	require.EqualValues(t, 1, f.metric("waggle_object_upload_failures_total"))
	require.Positive(t, f.metric("waggle_tiering_lag_seconds"))

	require.EqualValues(t, 2, f.move())
	require.Empty(t, f.status().LastError)
}

func TestALateCommitIsRefused(t *testing.T) {
	f := newFixture(t)
	f.push("q", "p", 1000)
	f.bucket.duringUpload(func() error {
		f.sweep()
		require.Zero(t, f.status().Pending.Count, "an upload gets 10 minutes")
		f.sweepAround(11 * time.Minute)
		return nil
	})
	require.ErrorIs(t, f.tryMove(), store.ErrMarked)
	f.sweepAround(week)
	require.Empty(t, f.bucket.objects())

	f.bucket.duringUpload(func() error {
		f.exec("update waggle.object set name = 'a restored database has reused this ID'")
		return nil
	})
	require.ErrorIs(t, f.tryMove(), store.ErrMarked)

	f.bucket.duringUpload(func() error {
		f.exec("update waggle.leader set epoch = epoch + 1")
		return nil
	})
	require.ErrorAs(t, f.tryMove(), new(*pg.FencedError))
	require.Zero(t, f.references())
}

func TestChangesDuringAnUploadPreventTheReplacement(t *testing.T) {
	f := newFixture(t)
	overtake := func(change func()) {
		t.Helper()
		f.configure("q", options{"storage": "tiered"})
		f.push("q", "p", 1000)
		f.bucket.duringUpload(func() error {
			change()
			return nil
		})
		require.Zero(t, f.move())
	}

	overtake(f.purge)
	require.Zero(t, f.count("segment where body is not null"))
	overtake(func() { f.configure("q", options{"storage": "database"}) })
	overtake(func() { f.exec("update waggle.queue set write_format = 4") })
	f.exec("update waggle.queue set write_format = 5")
	overtake(func() {
		_, err := f.plane.Env.Broker.DeleteQueue(f.ctx, broker.DefaultTenant, "q")
		require.NoError(t, err)
	})

	require.Len(t, f.bucket.objects(), 4)
	f.sweepAround(week)
	require.Empty(t, f.bucket.objects())
	f.move()
	require.Zero(t, f.count("tier_partition"))
}

func TestALockedSegmentIsNeitherAwaitedNorForgotten(t *testing.T) {
	f := newFixture(t)
	f.push("q", "p", 1000, 1000, 1000)
	f.exec("begin")
	f.exec("select from waggle.segment where base_offset = 1 for update")
	require.EqualValues(t, 2, f.move())
	f.exec("commit")
	require.EqualValues(t, 1, f.move())
}

func TestTheWayBackPassesADamagedObject(t *testing.T) {
	f := newTiered(t)
	name := f.bucket.objects()[0]
	data := f.bucket.Bytes(name)
	f.push("q", "p", 1000)
	f.move()
	before := f.resolved()
	require.NoError(t, f.bucket.Delete(f.ctx, name))

	f.configure("q", options{"storage": "database"})
	require.ErrorContains(t, f.tryMove(), name)
	require.Contains(t, f.status().LastError, objectread.CodeDamaged)
	require.Equal(t, 2, f.references())
	require.Equal(t, 1, f.count("queue where options ? 'everTiered'"))

	f.configure("q", options{"storage": "tiered"})
	require.EqualValues(t, 1, f.move(), "what has come back moves again")

	require.NoError(t, f.bucket.Put(f.ctx, name, data))
	f.configure("q", options{"storage": "database"})
	require.EqualValues(t, 3, f.move())
	require.Equal(t, before, f.rows())
}

func TestAPurgedBodyDoesNotComeBack(t *testing.T) {
	f := newTiered(t)
	f.configure("q", options{"storage": "database"})
	f.bucket.SetHook(func(ctx context.Context, _, _ string) error {
		_, err := f.plane.Env.Broker.PurgeQueue(ctx, broker.DefaultTenant, "q")
		return err
	})
	require.Zero(t, f.move())
	require.Zero(t, f.count("segment where body is not null"))
}

func TestTheJobsWaitForTheIndex(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	plane := featuretest.Open(t, database.URL, nil)
	fenced, _ := plane.Lead(t)
	_, err := plane.Env.DB.EnsureInstallation(t.Context())
	require.NoError(t, err)
	wakes := 0
	m := tiering.New(plane.Env, tiered.NewReader(t, newBucket())).Mover(fenced, func() { wakes++ })

	require.NoError(t, tiering.CheckLocation(t.Context(), plane.Env.DB, newBucket()))
	for range 2 {
		_, err = m.Settle(t.Context())
		require.NoError(t, err)
	}
	require.Equal(t, 1, wakes)
}

func TestALeaderWithoutAStoreIsReported(t *testing.T) {
	f := newTiered(t)
	f.use(nil)
	require.ErrorContains(t, f.tryMove(), "WG0973")
	require.ErrorContains(t, f.trySweep(), "WG0973")

	f.exec(`insert into waggle.broker (start_id, name, version, http, mesh, system_needs, system_knows, record_knows,
		frame_min, frame_max) select start_id, '', '', '', '', 1, 1, 1, 1, 1 from waggle.leader`)
	require.True(t, f.status().LeaderLacksStore)
	f.exec("update waggle.broker set object_store = $1", f.bucket.Location())
	require.False(t, f.status().LeaderLacksStore)
}

func TestOnlyTheRecordedStoreIsUsed(t *testing.T) {
	f := newFixture(t)
	f.push("q", "p", 1000)
	f.bucket.Fail(errOutage)
	require.Error(t, f.tryMove())
	require.Empty(t, f.status().Location, "a mistyped bucket is not recorded")
	f.bucket.Fail(nil)
	f.move()
	require.True(t, strings.HasPrefix(f.bucket.objects()[0], f.cluster()+"/"))

	other := newBucket()
	f.use(tiered.NewReader(t, other))
	f.push("q", "p", 1000)
	require.ErrorIs(t, f.tryMove(), tiering.ErrWrongStore)
	require.ErrorIs(t, f.trySweep(), tiering.ErrWrongStore)
	require.Empty(t, other.Names())

	other.location = "s3://other"
	require.ErrorIs(t, tiering.CheckLocation(f.ctx, f.db, other), tiering.ErrOtherLocation)
	require.ErrorIs(t, f.trySweep(), tiering.ErrOtherLocation)
	require.ErrorContains(t, tiering.ForgetLocation(f.ctx, f.db), "still has objects")

	f.use(tiered.NewReader(t, f.bucket))
	f.purge()
	f.sweepAround(week)
	require.NoError(t, tiering.ForgetLocation(f.ctx, f.db))
	require.NoError(t, tiering.CheckLocation(f.ctx, f.db, other))
}

func TestNothingIsUploadedOnceTheQueueHasLeftTheStore(t *testing.T) {
	f := newTiered(t)
	f.push("q", "p", 1000)
	before := f.bucket.Requests("put")

	// The mover has read the options when it looks for the store's marker.
	var change sync.Once
	f.bucket.SetHook(func(context.Context, string, string) error {
		change.Do(func() { f.configure("q", options{"storage": "database"}) })
		return nil
	})
	f.move()
	require.Equal(t, before, f.bucket.Requests("put"))
	require.Zero(t, f.references())
	require.Zero(t, f.metric("waggle_object_upload_failures_total"))
}
