package tiering_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/tiering"
)

func TestInheritedObjectsAreDeletedOnlyAfterAnAdoption(t *testing.T) {
	f := newTiered(t)
	heir := f.dump()
	require.Equal(t, f.resolved(), heir.resolved())
	_, err := tiering.Adopt(f.ctx, heir.db, f.bucket, tiering.AdoptOptions{})
	require.ErrorIs(t, err, tiering.ErrOriginalRuns)

	heir.purge()
	heir.sweepAround(2 * week)
	require.Len(t, f.bucket.objects(), 1)
	require.EqualValues(t, 1, heir.status().Inherited.Count)

	f.sweep()
	require.Empty(t, f.status().DeletionStopped)
	heir.elapse(6 * time.Minute)
	adopted, err := tiering.Adopt(f.ctx, heir.db, f.bucket, tiering.AdoptOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 1, adopted.Count)
	require.Zero(t, heir.status().Inherited.Count)
	require.EqualValues(t, 1, heir.dump().status().Inherited.Count, "a copy does not inherit the adoption")

	heir.sweep()
	require.Len(t, f.bucket.objects(), 1, "the original's last beacon still counts")
	heir.sweepAround(week)
	require.Empty(t, f.bucket.objects())
}

func TestCopyingIncludesAQueueWhoseBodiesAreReturning(t *testing.T) {
	f := newTiered(t)
	f.configure("q", options{"storage": "database"})
	heir := f.dump()

	copied, err := tiering.Adopt(f.ctx, heir.db, f.bucket, tiering.AdoptOptions{Copy: true})
	require.NoError(t, err)
	require.EqualValues(t, 1, copied.Count)
}

func TestCopyingResumesAndEndsTheDependenceOnTheOriginal(t *testing.T) {
	f := newTiered(t)
	name := f.bucket.objects()[0]
	data := f.bucket.Bytes(name)
	f.push("q", "other", 1000)
	f.move()
	before := f.resolved()
	heir := f.dump()

	require.NoError(t, f.bucket.Put(f.ctx, name, data[:len(data)-1]))
	copied, err := tiering.Adopt(f.ctx, heir.db, f.bucket, tiering.AdoptOptions{Copy: true})
	require.ErrorContains(t, err, "still inherited (1)")
	require.EqualValues(t, 2, copied.Count)

	require.NoError(t, f.bucket.Put(f.ctx, name, data))
	copied, err = tiering.Adopt(f.ctx, heir.db, f.bucket, tiering.AdoptOptions{Copy: true})
	require.NoError(t, err)
	require.EqualValues(t, 1, copied.Count)
	require.Zero(t, heir.status().Inherited.Count)

	heir.sweepAround(2 * week)
	require.Equal(t, before, f.resolved())
	f.purge()
	f.sweepAround(week)
	require.NotContains(t, f.bucket.objects(), name)
	require.Equal(t, before, heir.resolved())
}
