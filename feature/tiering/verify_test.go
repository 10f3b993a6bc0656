package tiering_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/tiering"
)

func (f *fixture) verify(o tiering.VerifyOptions) (result tiering.Verified, losses []tiering.Loss) {
	f.t.Helper()
	o.OnLoss = func(loss tiering.Loss) { losses = append(losses, loss) }
	result, err := tiering.Verify(f.ctx, f.db, f.bucket, o)
	require.NoError(f.t, err)
	return result, losses
}

func TestVerifyNamesTheLostOffsets(t *testing.T) {
	f := newTiered(t)
	name := f.bucket.objects()[0]
	data := f.bucket.Bytes(name)
	want := []tiering.Loss{{Tenant: broker.DefaultTenant, Queue: "q", Partition: "p", Object: name, First: 1, Last: 1}}

	data[len(data)-1]++
	require.NoError(t, f.bucket.Put(f.ctx, name, data))
	result, _ := f.verify(tiering.VerifyOptions{})
	require.Equal(t, tiering.Verified{Checked: tiering.Amount{Count: 1, Bytes: int64(len(data))}}, result)
	_, losses := f.verify(tiering.VerifyOptions{Read: true})
	require.Equal(t, want, losses)

	require.NoError(t, f.bucket.Put(f.ctx, name, data[:len(data)-1]))
	_, losses = f.verify(tiering.VerifyOptions{})
	require.Equal(t, want, losses)

	require.NoError(t, f.bucket.Delete(f.ctx, name))
	want[0].First = 0
	want[0].Missing = true
	result, losses = f.verify(tiering.VerifyOptions{})
	require.Equal(t, want, losses)
	require.EqualValues(t, 1, result.Damaged)

	f.bucket.Fail(errOutage)
	_, err := tiering.Verify(f.ctx, f.db, f.bucket, tiering.VerifyOptions{})
	require.ErrorIs(t, err, errOutage)
}

func TestARestoreReadsEverythingAndFindsLaterObjects(t *testing.T) {
	f := newTiered(t)
	before := f.resolved()
	for _, name := range []string{"/notes.txt", "/1/notes.txt", "/beacons/notes.txt"} {
		require.NoError(t, f.bucket.Put(f.ctx, f.cluster()+name, []byte("not the broker's")))
	}
	kept := f.bucket.objects()
	restored := f.physicalCopy()
	f.purge()
	f.push("q", "p", 1000)
	f.move()
	f.sweepAround(6 * day)
	require.Equal(t, before, restored.resolved())

	result, _ := restored.verify(tiering.VerifyOptions{})
	require.EqualValues(t, 1, result.Unknown.Count)
	restored.sweepAround(2 * week)
	require.Empty(t, restored.status().DeletionStopped)

	result, _ = restored.verify(tiering.VerifyOptions{MarkUnknown: true})
	require.EqualValues(t, 1, result.Marked)
	restored.sweepAround(6 * day)
	require.Len(t, f.bucket.objects(), len(kept)+1)
	restored.sweepAround(day)
	require.Equal(t, kept, f.bucket.objects())
	require.Contains(t, f.bucket.Names(), f.cluster()+"/beacons/notes.txt")
}
