package tiering_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/tiering"
	"waggle/internal/storage/objectstore"
	"waggle/internal/storage/objectstore/dirstore"
	"waggle/internal/testkit/storetest"
	"waggle/internal/testkit/tiered"
)

// swapping sends the requests numbered from first to last to another store.
type swapping struct {
	*bucket
	other       *bucket
	first, last int32
	requests    atomic.Int32
}

func (s *swapping) next() *bucket {
	if number := s.requests.Add(1); number >= s.first && number <= s.last {
		return s.other
	}
	return s.bucket
}

func (s *swapping) Put(ctx context.Context, name string, body []byte) error {
	return s.next().Put(ctx, name, body)
}

func (s *swapping) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return s.next().Get(ctx, name, offset, length)
}

func (s *swapping) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	return s.next().List(ctx, folder, visit)
}

func (s *swapping) Delete(ctx context.Context, name string) error { return s.next().Delete(ctx, name) }

// eachSwap runs work once for each range of its requests, which go to another store. That store keeps what it gets.
func (f *fixture) eachSwap(work func(objectstore.Store)) {
	other := newBucket()
	for first := int32(1); ; first++ {
		for last := first; ; last++ {
			s := &swapping{bucket: f.bucket, other: other, first: first, last: last}
			work(s)
			if s.requests.Load() < first {
				return
			}
			if s.requests.Load() <= last {
				break
			}
		}
	}
}

// removeMarker leaves the database and the store as release 0.5.0 wrote them.
func (f *fixture) removeMarker() {
	f.exec("delete from waggle.setting where name = 'object_store_marker'")
	for _, name := range f.bucket.Names() {
		if strings.Contains(name, "/marker-") {
			require.NoError(f.t, f.bucket.Delete(f.ctx, name))
		}
	}
}

// copyBucket returns a store with those objects whose names contain one of the texts.
func (f *fixture) copyBucket(texts ...string) *bucket {
	copied := newBucket()
	for _, name := range f.bucket.Names() {
		for _, text := range texts {
			if strings.Contains(name, text) {
				require.NoError(f.t, copied.Put(f.ctx, name, f.bucket.Bytes(name)))
			}
		}
	}
	return copied
}

// requireRefused checks that nothing changes another store, and that the right one still works.
func (f *fixture) requireRefused(other *bucket) {
	f.t.Helper()
	before := other.Names()
	f.push("q", "p", 1000)
	f.use(tiered.NewReader(f.t, other))

	require.ErrorIs(f.t, f.tryMove(), tiering.ErrWrongStore)
	require.ErrorIs(f.t, tiering.CheckContents(f.ctx, f.db, other), tiering.ErrWrongStore)
	if f.count("object") > 0 {
		require.ErrorIs(f.t, f.trySweep(), tiering.ErrWrongStore)
	}
	_, err := tiering.Verify(f.ctx, f.db, other, tiering.VerifyOptions{MarkUnknown: true})
	require.ErrorIs(f.t, err, tiering.ErrWrongStore)
	require.Equal(f.t, before, other.Names())

	f.use(tiered.NewReader(f.t, f.bucket))
	require.EqualValues(f.t, 1, f.move())
}

func TestNothingMovesIntoAnEmptyMountPoint(t *testing.T) {
	f := newFixture(t)
	dir, away := t.TempDir(), filepath.Join(t.TempDir(), "away")
	directory, err := dirstore.Open(dir)
	require.NoError(t, err)
	f.use(tiered.NewReader(t, directory))
	m := f.mover()
	f.push("q", "p", 1000)
	f.settle(m)

	require.NoError(t, os.Rename(dir, away))
	require.NoError(t, os.Mkdir(dir, 0o700))
	f.pushYoung("q", "p", 1000)
	f.settle(m)
	f.ageSegments()
	_, err = m.Settle(f.ctx)
	require.ErrorIs(t, err, tiering.ErrWrongStore)
	require.Contains(t, f.status().LastError, "WG0974")
	require.Empty(t, storetest.Names(t, directory, ""))

	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.Rename(away, dir))
	m.SkipPauses()
	require.EqualValues(t, 1, f.settle(m))
	verified, err := tiering.Verify(f.ctx, f.db, directory, tiering.VerifyOptions{Read: true})
	require.NoError(t, err)
	require.Zero(t, verified.Damaged)
}

func TestASwapAtAnyRequestLosesNoBody(t *testing.T) {
	f := newTiered(t)
	f.eachSwap(func(s objectstore.Store) {
		f.push("q", "p", 1000)
		before := f.resolved()
		f.use(tiered.NewReader(t, s))
		_ = f.tryMove()
		require.Equal(t, before, f.resolved())
	})
	require.Equal(t, f.count("segment"), f.references())
}

func TestASwapAtAnyRequestMarksNoOtherStore(t *testing.T) {
	f := newTiered(t)
	f.eachSwap(func(s objectstore.Store) {
		f.removeMarker()
		_, _ = tiering.Adopt(f.ctx, f.db, s, tiering.AdoptOptions{})
		names := strings.Join(f.bucket.Names(), ",")
		require.Zero(t, f.count("setting where name = 'object_store_marker' and value #>> '{}' <> all ('{"+names+"}')"))
	})
	require.Equal(t, 1, f.count("setting where name = 'object_store_marker'"))
}

func TestASwapAtAnyRequestLosesNoCopiedBody(t *testing.T) {
	f := newTiered(t)
	before := f.resolved()
	f.eachSwap(func(s objectstore.Store) {
		f.exec("update waggle.installation set cluster_id = gen_random_uuid()")
		_, _ = tiering.Adopt(f.ctx, f.db, s, tiering.AdoptOptions{Copy: true})
		require.Equal(t, before, f.resolved())
	})
	require.Zero(t, f.status().Inherited.Count)
}

func TestASwapAtAnyRequestLeavesNoObjectBehind(t *testing.T) {
	f := newTiered(t)
	name := f.bucket.objects()[0]
	f.purge()
	f.sweepAround(week)

	f.eachSwap(func(s objectstore.Store) {
		require.NoError(t, f.bucket.Put(f.ctx, name, []byte("x")))
		f.exec(`insert into waggle.object (name, queue_id, size, marked_at, delete_after)
			values ($1, 0, 1, 'epoch', 'epoch') on conflict do nothing`, name)
		f.use(tiered.NewReader(t, s))
		_ = f.trySweep()
		require.GreaterOrEqual(t, f.count("object"), len(f.bucket.objects()))
	})
	require.Zero(t, f.count("object"))
}

func TestASwapDoesNotHideARunningOriginal(t *testing.T) {
	f := newTiered(t)
	f.exec("update waggle.installation set cluster_id = gen_random_uuid()")
	f.eachSwap(func(s objectstore.Store) {
		_, err := tiering.Adopt(f.ctx, f.db, s, tiering.AdoptOptions{})
		require.Error(t, err)
	})
}

func TestAnEmptyStoreIsRefusedWhileNoObjectIsInUse(t *testing.T) {
	f := newTiered(t)
	f.purge()
	f.requireRefused(newBucket())

	f.purge()
	f.sweepAround(week)
	f.requireRefused(newBucket())

	f.purge()
	f.sweepAround(week)
	f.removeMarker()
	f.requireRefused(newBucket())
}

func TestWhatAnEarlierReleaseLeftInAMountPointProvesNothing(t *testing.T) {
	f := newTiered(t)
	f.removeMarker()
	f.requireRefused(f.copyBucket("/beacons/"))

	var newest string
	require.NoError(t, f.conn.QueryRow(f.ctx, "select name from waggle.object order by id desc").Scan(&newest))
	f.removeMarker()
	f.requireRefused(f.copyBucket("/beacons/", newest))
}

func TestAnOutdatedCopyOfTheStoreIsRefused(t *testing.T) {
	f := newTiered(t)
	outdated := f.copyBucket("/marker-", f.bucket.objects()[0])
	oldBeacon := f.cluster() + "/beacons/20200101T000000Z-AAAAAAAAAAAAAAAAAAAA-10s"
	require.NoError(t, outdated.Put(f.ctx, oldBeacon, []byte("x")))
	f.push("q", "p", 1000)
	f.move()
	f.requireRefused(outdated)

	f.use(tiered.NewReader(t, f.copyBucket("/")))
	f.push("q", "p", 1000)
	require.EqualValues(t, 1, f.move(), "a complete copy is how a store moves")
}

func TestAStoreThatHasLostEverythingCanBeAccepted(t *testing.T) {
	f := newTiered(t)
	f.exec("update waggle.object set name = regexp_replace(name, '/[0-9]{8}T', '/29990101T')") // by a wrong clock
	replacement := newBucket()
	require.NoError(t, tiering.AcceptStore(f.ctx, f.db, replacement))

	former := f.bucket
	f.bucket = replacement
	f.requireRefused(former)
	f.purge()
	f.sweepAround(week)
	require.Zero(t, f.count("object"))

	former.location = "s3://other"
	require.ErrorIs(t, tiering.AcceptStore(f.ctx, f.db, former), tiering.ErrOtherLocation)
	require.NoError(t, tiering.ForgetLocation(f.ctx, f.db))
	f.use(tiered.NewReader(t, former))
	f.push("q", "p", 1000)
	require.EqualValues(t, 1, f.move(), "the marker is forgotten with the location")
}

func TestAnArchivedObjectStopsOnlyItsReaders(t *testing.T) {
	f := newTiered(t)
	archived := f.bucket.objects()[0]
	f.bucket.SetHook(func(_ context.Context, _, name string) error {
		if name == archived {
			return objectstore.ErrArchived
		}
		return nil
	})
	f.push("q", "p", 1000)
	require.EqualValues(t, 1, f.move())

	f.configure("q", options{"storage": "database"})
	require.ErrorContains(t, f.tryMove(), "WG0962")
	require.Equal(t, 2, f.references())
}
