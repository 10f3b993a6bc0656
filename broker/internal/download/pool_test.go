package download

import (
	"bytes"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/testkit/memstore"
)

const bodySize = 100

// fixture has memory for two bodies, and no cache. Each body has its own object.
type fixture struct {
	*Pool
	store      *memstore.Store
	references [][]byte
}

func withFixture(t *testing.T, test func(*testing.T, *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{store: memstore.New()}
		reader := objectread.New(objectread.Config{Store: f.store, MemoryBytes: 8 * bodySize})
		defer reader.Close()
		f.Pool = NewPool(t.Context(), reader, func(work func()) bool {
			go work()
			return true
		})

		for i := range 4 {
			data := bytes.Repeat([]byte{byte(i)}, bodySize)
			reference := objectref.To(strconv.Itoa(i), 0, 1, data)
			require.NoError(t, f.store.Put(t.Context(), reference.Object, data))
			f.references = append(f.references, reference.Encode())
		}
		test(t, f)
	})
}

func (f *fixture) has(i int) bool { return f.Resolve(new(f.references[i]), objectread.Random) }

func (f *fixture) fetch(t *testing.T, references [][]byte) *Wait {
	wait := f.NewWait(time.Now(), objectread.Random)
	require.True(t, IsPending(wait.Ask(references)))
	require.True(t, wait.Await())
	return wait
}

func TestBodiesAreBoundedAndStayUntilTheyAreUsed(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		first := f.fetch(t, f.references)
		second := f.fetch(t, f.references[3:])
		f.Trim(time.Now().Add(time.Hour))
		require.True(t, f.has(0) && f.has(1))
		require.Equal(t, 2, f.store.Requests("get"))

		first.Close()
		synctest.Wait()
		require.True(t, f.has(3))
		require.Equal(t, 3, f.store.Requests("get"))

		second.Close()
		f.Trim(time.Now().Add(time.Hour))
		require.Zero(t, f.Bytes())
		require.Zero(t, f.demand)
		require.Empty(t, f.bodies)
	})
}

func TestOnlyALaterRequestRepeatsAFailedDownload(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.store.Fail(errors.New("down"))
		first := f.fetch(t, f.references[:1])
		f.store.Fail(nil)
		require.ErrorContains(t, first.Ask(f.references[:1]), ": down")
		require.ErrorIs(t, first.Ask(f.references[1:2]), ErrLate)

		began := <-time.After(time.Millisecond)
		f.fetch(t, f.references[:1])
		require.True(t, f.has(0))
		require.Equal(t, retryPause, time.Since(began))
	})
}

func TestAWaitForAHangingStoreIsBounded(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		release := f.store.Hang()
		defer release()

		wait := f.fetch(t, f.references[:1])
		require.ErrorIs(t, wait.Ask(f.references[:1]), ErrLate)
		for range maxWait / patience {
			wait.Await()
		}
		require.False(t, wait.Await())
	})
}

func TestKeptBodiesCountTowardTheMemoryOfTheReader(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, reference := range f.references {
			require.NoError(t, f.Fetch(reference))
		}
		synctest.Wait()
		require.EqualValues(t, 2*bodySize, f.objects.MemoryUsed())

		f.Trim(time.Now().Add(time.Minute))
		require.True(t, f.has(2) && f.has(3))
		f.Trim(time.Now().Add(time.Hour))
		require.Zero(t, f.objects.MemoryUsed())
	})
}

func TestABodyLargerThanTheMemoryOutlivesItsRequest(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		data := make([]byte, 10*bodySize)
		require.NoError(t, f.store.Put(t.Context(), "large", data))
		reference := objectref.To("large", 0, 1, data)
		f.references[0] = reference.Encode()

		release := f.store.Hang()
		f.fetch(t, f.references[:1]).Close()
		release()
		synctest.Wait()
		require.True(t, f.has(0))

		require.NoError(t, f.Fetch(f.references[1]))
		require.False(t, f.has(0))
	})
}
