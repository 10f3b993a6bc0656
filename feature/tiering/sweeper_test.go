package tiering_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/tiering"
	"waggle/feature/tiering/store"
	"waggle/pg"
)

func TestAnObjectIsDeletedOnlyAfterItsWholeDelay(t *testing.T) {
	f := newTiered(t)
	ids, err := pg.Collect(f.ctx, f.conn, pgx.RowTo[int64], "select id from waggle.object")
	require.NoError(t, err)
	marked, err := store.Mark(f.ctx, f.fenced, ids, time.Time{})
	require.NoError(t, err)
	require.Zero(t, marked, "references that commit after the search are seen under the lock")

	f.purge()
	f.sweepAround(week - time.Hour)
	require.Len(t, f.bucket.objects(), 1)
	require.EqualValues(t, 1, f.status().Pending.Count)

	f.elapse(time.Hour)
	f.bucket.SetHook(func(_ context.Context, operation, name string) error {
		if operation == "delete" && isData(name) {
			return errOutage
		}
		return nil
	})
	require.ErrorIs(t, f.trySweep(), errOutage)
	require.Contains(t, f.status().DeletionStopped, errOutage.Error())

	f.bucket.SetHook(nil)
	f.sweep()
	require.Empty(t, f.bucket.objects())
	require.Len(t, f.bucket.Names(), 2, "only the marker and the latest beacon stay")
	require.Zero(t, f.count("object"))
}

func TestAChangeOfTheDelayNeverBringsADeletionForward(t *testing.T) {
	f := newTiered(t)
	first := f.bucket.objects()
	require.Error(t, tiering.SetDeleteDelay(f.ctx, f.db, 9*time.Second))
	f.purge()
	f.push("q", "p", 1000)
	f.move()

	f.setDelay(time.Hour)
	f.purge()
	f.sweepAround(day)
	require.Equal(t, first, f.bucket.objects())

	f.setDelay(2 * week)
	f.sweepAround(week)
	require.Equal(t, first, f.bucket.objects())
	f.sweepAround(week)
	require.Empty(t, f.bucket.objects())
}

func TestBothClocksMustShowThatTheDelayHasPassed(t *testing.T) {
	f := newTiered(t)
	f.purge()

	// The database's clock is a week behind when the object is marked, and is then corrected.
	f.bucket.ahead = week
	f.sweep()
	f.bucket.ahead = 0
	f.sweepAround(week)
	require.Len(t, f.bucket.objects(), 1)

	f.bucket.ahead = 2 * week
	f.sweep()
	require.Len(t, f.bucket.objects(), 1, "the store's clock has stepped forward")

	f.bucket.ahead = -week
	f.sweepAround(week)
	require.Len(t, f.bucket.objects(), 1, "the database's clock has stepped forward")
}

func TestAReplacedLeaderDeletesNothing(t *testing.T) {
	f := newTiered(t)
	f.purge()
	f.sweep()
	f.elapse(week)
	deletes := f.bucket.Requests("delete")
	f.bucket.SetHook(func(ctx context.Context, _, _ string) error {
		_, err := f.conn.Exec(ctx, "update waggle.leader set epoch = epoch + 1")
		return err
	})
	require.ErrorAs(t, f.trySweep(), new(*pg.FencedError))
	require.Equal(t, deletes, f.bucket.Requests("delete"))
}

func TestAPhysicalCopyAndItsOriginalStopEachOther(t *testing.T) {
	f := newTiered(t)
	staging := f.physicalCopy()
	f.sweep()
	staging.setDelay(10 * time.Second)
	staging.purge()
	staging.sweepAround(6 * day)
	require.Len(t, f.bucket.objects(), 1)
	require.Contains(t, staging.status().DeletionStopped, "another database")

	f.purge()
	f.sweep()
	f.exec("update waggle.object set delete_after = now()")
	f.sweepAround(day)
	require.Len(t, f.bucket.objects(), 1)
	require.EqualValues(t, 1, f.metric("waggle_object_deletion_stopped"))

	f.sweepAround(week)
	require.Empty(t, f.bucket.objects(), "the copy has been gone for a whole delay")
	require.Len(t, f.bucket.Names(), 2)
	require.Zero(t, f.metric("waggle_object_deletion_stopped"))
}

func TestACopyKeepsTheDelayOfAStoppedOriginal(t *testing.T) {
	f := newTiered(t)
	shared := f.bucket.objects()
	staging := f.physicalCopy()
	staging.setDelay(10 * time.Second)
	staging.sweep()
	staging.push("q", "p", 1000)
	require.EqualValues(t, 1, staging.move())

	staging.purge()
	staging.sweepAround(6 * day)
	require.Equal(t, shared, f.bucket.objects(), "only the copy's own object is deleted")
	require.Contains(t, staging.status().DeletionStopped, "was shortened")

	staging.sweepAround(2 * day)
	require.Empty(t, f.bucket.objects(), "it may have been a restart")
}

func TestARestartDoesNotStopDeletion(t *testing.T) {
	f := newTiered(t)
	f.purge()
	f.sweepAround(6 * day)
	f.exec("update waggle.object_beacon set writer = 'before the restart'")
	f.sweepAround(day)
	require.Empty(t, f.bucket.objects())
}
