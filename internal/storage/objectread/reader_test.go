package objectread_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/memstore"
)

type stored struct{ reference, body []byte }

// upload stores count bodies of one size as one run.
func upload(t *testing.T, store objectstore.Store, name string, count, size int) []stored {
	var seed [32]byte
	copy(seed[:], name)
	object := make([]byte, count*size)
	_, _ = rand.NewChaCha8(seed).Read(object)

	var all []stored
	for i := range count {
		body := object[i*size : (i+1)*size]
		body[0] = 0
		reference := objectref.To(name, int64(i*size), 4, body)
		reference.RunStart, reference.RunEnd = 0, int64(len(object))
		all = append(all, stored{reference.Encode(), body})
	}
	require.NoError(t, store.Put(t.Context(), name, object))
	return all
}

func open(t *testing.T, store objectstore.Store, memory int64) *objectread.Reader {
	reader := objectread.New(objectread.Config{Store: store, MemoryBytes: memory})
	t.Cleanup(reader.Close)
	return reader
}

// resolve checks the bodies, and returns the reason of each failure by index.
func resolve(t *testing.T, reader *objectread.Reader, access objectread.Access, all ...stored) map[int]string {
	var bodies []*[]byte
	for _, s := range all {
		bodies = append(bodies, &s.reference)
	}
	failures := reader.Resolve(t.Context(), bodies, access)

	reasons := map[int]string{}
	for i, s := range all {
		want := s.body
		if failures != nil && failures[i] != nil {
			cause, _ := errors.AsType[fault.Cause](failures[i])
			assert.NotContains(t, cause.Detail, "store.internal")
			reasons[i] = cause.Reason
			want = s.reference
		}
		assert.True(t, bytes.Equal(want, *bodies[i]), "body %d", i)
	}
	return reasons
}

var unavailable = map[int]string{0: fault.ObjectStoreUnavailable}

func TestAdjacentAndIdenticalReadsShareARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		all := upload(t, store, "a", 100, 3000)
		reader := open(t, store, 0)

		release := store.Hang()
		for range 5 {
			go func() { assert.Empty(t, resolve(t, reader, objectread.Random, all...)) }()
		}
		synctest.Wait()
		require.False(t, reader.ResolveCached(new(all[0].reference), objectread.Random))
		release()
		synctest.Wait()

		require.True(t, reader.ResolveCached(&all[0].reference, objectread.Random))
		require.Equal(t, all[0].body, all[0].reference)
		require.Equal(t, 1, store.Requests("get"))
	})
}

func TestOnlySequentialReadsReadAhead(t *testing.T) {
	for access, requests := range map[objectread.Access]int{objectread.Random: 20, objectread.Sequential: 1} {
		store := memstore.New()
		reader := open(t, store, 0)
		for _, s := range upload(t, store, "a", 20, 100_000) {
			require.Empty(t, resolve(t, reader, access, s))
		}
		require.Equal(t, requests, store.Requests("get"))
	}
}

func TestACachedLastPageDoesNotStopReadAhead(t *testing.T) {
	store := memstore.New()
	reader := open(t, store, 0)
	all := upload(t, store, "a", 100, 10_000)
	require.Empty(t, resolve(t, reader, objectread.Random, all[99]))

	for _, s := range all {
		require.Empty(t, resolve(t, reader, objectread.Sequential, s))
	}
	require.Equal(t, 2, store.Requests("get"))
}

func TestDamageFailsOnlyItsBodyUntilItIsRepaired(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"changed":   func(object []byte) []byte { object[len(object)-1]++; return object },
		"truncated": func(object []byte) []byte { return object[:100_001] },
	} {
		store := memstore.New()
		all := upload(t, store, "a", 2, 100_000)
		reader := open(t, store, 0)

		require.NoError(t, store.Put(t.Context(), "a", damage(store.Bytes("a"))))
		require.Equal(t, map[int]string{1: fault.ObjectDamaged}, resolve(t, reader, objectread.Random, all...), name)

		require.Empty(t, resolve(t, reader, objectread.Sequential, all[0])) // caches the damage again
		upload(t, store, "a", 2, 100_000)
		require.Empty(t, resolve(t, reader, objectread.Random, all...), name)
	}
}

func TestAnOutageDiffersFromAMissingObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		all := append(upload(t, store, "a", 1, 300), stored{[]byte{0, 1}, []byte{0, 1}})
		reader := open(t, store, 0)
		require.Equal(t, unavailable, resolve(t, nil, objectread.Random, all...))

		store.Fail(errors.New("dial store.internal: refused"))
		require.Equal(t, unavailable, resolve(t, reader, objectread.Random, all...))
		require.Equal(t, 3, store.Requests("get"))

		release := store.Hang()
		began := time.Now()
		require.Equal(t, unavailable, resolve(t, reader, objectread.Random, all...))
		require.Equal(t, 5*time.Second, time.Since(began))
		release()

		require.NoError(t, store.Delete(t.Context(), "a"))
		require.Equal(t, map[int]string{0: fault.ObjectDamaged}, resolve(t, reader, objectread.Random, all...))
		require.Zero(t, reader.MemoryUsed())
	})
}

// breakingStore cuts each transfer after 100,000 bytes.
type breakingStore struct{ *memstore.Store }

func (s breakingStore) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	stream, err := s.Store.Get(ctx, name, offset, min(length, 100_000))
	return io.NopCloser(io.MultiReader(stream, iotest.ErrReader(io.ErrUnexpectedEOF))), err
}

func TestABrokenTransferResumesAndIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := breakingStore{memstore.New()}
		reader := open(t, store, 0)
		require.Empty(t, resolve(t, reader, objectread.Random, upload(t, store, "a", 1, 128<<10)...))
		require.Equal(t, unavailable, resolve(t, reader, objectread.Random, upload(t, store, "b", 1, 1<<20)...))
	})
}

func TestADownloadOutlivesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		body := upload(t, store, "a", 1, 300)[0].reference
		reader := open(t, store, 0)

		release := store.Hang()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Error(t, reader.ResolveOne(ctx, &body, objectread.Random))

		release()
		synctest.Wait()
		require.True(t, reader.ResolveCached(&body, objectread.Random))
	})
}

func TestRequestsAndWaitingBodiesAreBounded(t *testing.T) {
	for _, c := range []struct{ count, size, requests int }{{50, 300, 32}, {10, 1 << 20, 4}} {
		synctest.Test(t, func(t *testing.T) {
			store := memstore.New()
			reader := open(t, store, 16<<20)
			var all []stored
			for i := range c.count {
				all = append(all, upload(t, store, fmt.Sprint(i), 1, c.size)...)
			}

			release := store.Hang()
			for _, s := range all {
				go func() { assert.Empty(t, resolve(t, reader, objectread.Random, s)) }()
			}
			synctest.Wait()
			assert.Equal(t, c.requests, store.Requests("get"))
			release()
			synctest.Wait()
		})
	}
}

func TestConcurrentReadsStayWithinTheMemory(t *testing.T) {
	const memory = 2 << 20
	store := memstore.New()
	reader := open(t, store, memory)
	all := upload(t, store, "larger than the memory", 1, memory+1)
	for _, size := range []int{1, 999, 64 << 10, 150_001} {
		all = append(all, upload(t, store, fmt.Sprint(size), 20, size)...)
	}
	require.Empty(t, resolve(t, reader, objectread.Sequential, all...))

	var readers sync.WaitGroup
	for seed := range uint64(6) {
		readers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 50 {
				some := all[random.IntN(len(all)-3):][:1+random.IntN(4)]
				assert.Empty(t, resolve(t, reader, objectread.Access(random.IntN(2)), some...))
				assert.LessOrEqual(t, reader.MemoryUsed(), int64(memory))
			}
		})
	}
	readers.Wait()
}

func TestLeavingAWaitForMemoryIsNoFailureOfTheStore(t *testing.T) {
	store := memstore.New()
	body := upload(t, store, "a", 1, 300)[0].reference
	reader := open(t, store, 0)
	hold := reader.Transfers().NewHold()
	require.True(t, hold.TryResize(reader.Transfers().Size()))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var failure *objectread.Error
	require.ErrorAs(t, reader.ResolveOne(ctx, &body, objectread.Random), &failure)
	require.ErrorIs(t, failure.Err, context.Canceled)
}
