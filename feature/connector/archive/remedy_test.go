package archive

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
	"waggle/feature/connector/s3"
	"waggle/internal/testkit/s3test"
)

// sizeLimit is less than 300 small messages take when compressed.
const sizeLimit = 2000

// strictStore is reached through the s3 driver. It refuses uploads above a limit, and those below the prefix "denied".
type strictStore struct {
	*s3test.Fake
	b     *bundle
	put   putFunc
	limit atomic.Int64
}

func (b *bundle) strictStore(limit int64) *strictStore {
	s := &strictStore{Fake: s3test.NewFake(b.t), b: b}
	s.limit.Store(limit)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/"+s3test.Bucket+"/denied/"):
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
		case r.ContentLength > s.limit.Load():
			s3test.Refuse(w, http.StatusBadRequest, "EntityTooLarge")
		default:
			s.ServeHTTP(w, r)
		}
	}))
	b.t.Cleanup(server.Close)

	bucket, err := s3.Driver.OpenBucket(&connector.Destination{Archive: connector.Archive{
		Endpoint: server.URL, Bucket: s3test.Bucket, AccessKeyID: s3test.AccessKey, SecretAccessKey: s3test.SecretKey,
	}})
	require.NoError(b.t, err)
	b.t.Cleanup(bucket.Close)
	s.put = bucket.Put
	return s
}

// putAndFail loses the response.
func (s *strictStore) putAndFail(ctx context.Context, o connector.Object) error {
	require.NoError(s.b.t, s.put(ctx, o))
	return errStore
}

// drain runs enough passes for any test here, and shows the store's objects to the bundle.
func (s *strictStore) drain(changes ...func(*connector.Destination)) {
	a := s.b.archiver(s.put, changes...)
	for range 4 {
		s.b.pass(a)
	}
	s.b.stored = s.Objects()
}

func storeIsDown(context.Context, connector.Object) error { return errStore }

func smallObjects(d *connector.Destination) { d.ObjectBytes = 8 << 10 }

func prefix(name string) func(*connector.Destination) {
	return func(d *connector.Destination) { d.Prefix = name }
}

// pushLarge adds a numbered message that does not fit sizeLimit.
func (b *bundle) pushLarge() {
	payload := fmt.Append(nil, b.pushed)
	for range 12 * sizeLimit {
		payload = append(payload, " \t"[rand.N(2)]) // white space that does not compress to less than a bit
	}
	b.pushItems(broker.PushItem{Partition: "p", Payload: payload})
	b.pushed++
}

func TestLoweringObjectBytesEndsARefusalForSize(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(sizeLimit)
	b.push("p", 300)
	s.drain()
	require.ErrorContains(t, b.problem, "lower objectBytes")
	require.Empty(t, b.objects())

	s.drain(smallObjects)
	b.requireAll()
	require.NotContains(t, b.objects().Names()[0], "299-", "nothing is left of the refused range")
}

func TestAnObjectThatMayExistIsCutWithoutRepeats(t *testing.T) {
	for _, earlier := range []string{"failed", "succeeded", "arrives late"} {
		t.Run(earlier, func(t *testing.T) {
			b := newBundle(t)
			s := b.strictStore(1 << 20)
			b.push("p", 300)

			var first connector.Object
			b.pass(b.archiver(func(ctx context.Context, o connector.Object) error {
				first = o
				if earlier == "succeeded" {
					return s.putAndFail(ctx, o)
				}
				return errStore
			}))

			s.limit.Store(sizeLimit)
			s.drain()
			require.Equal(t, 300, b.number("select object_end from waggle.archive"), "the limit may yet be raised")

			s.drain(smallObjects)
			require.Greater(t, len(b.objects()), 1)
			if earlier == "arrives late" {
				s.limit.Store(1 << 20)
				_ = s.put(t.Context(), first)
				b.stored = s.Objects()
			}
			b.requireAll()
		})
	}
}

// The upload in flight has no condition, like those of release 0.4.0.
func TestACutOutlastsAnUploadInFlightAndAnOutdatedScan(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(sizeLimit)
	b.push("p", 300)

	var inFlight connector.Object
	b.pass(b.archiver(func(_ context.Context, o connector.Object) error {
		inFlight = connector.Object{Name: o.Name, Body: o.Body}
		return errStore
	}))
	b.exec("update waggle.archive set held_until = '-infinity'")
	a := b.archiver(s.put, smallObjects, func(d *connector.Destination) { d.TimeoutMs = 3_600_000 })
	g, outdated := b.due(a)

	b.pass(a)
	require.Equal(t, 1, b.number("select count(*) from waggle.archive where held_until > now() + interval '50 min'"),
		"uploads in flight get their time")
	s.limit.Store(1 << 20)
	require.NoError(t, s.put(t.Context(), inFlight))

	b.exec("update waggle.archive set held_until = '-infinity'")
	_, err := store.Claim(t.Context(), b.env, g, outdated, leaseLength)
	require.ErrorIs(t, err, store.ErrLost, "a scan from before the cut must not bring the range back")

	b.expire(1)
	s.drain(smallObjects)
	require.Equal(t, numbersFrom(1, 300), archivedBesides(b, inFlight.Name))
	require.Less(t, len(b.objects()[inFlight.Name]), 50, "the cut object is replaced even by nothing")
}

// A broker may freeze during an upload, so its lease must last without being renewed.
func TestAnUploadThatCouldUndoACutHoldsThePartitionUntilItsDeadline(t *testing.T) {
	for _, c := range []struct {
		name     string
		settings func(*connector.Destination)
		// held says of each upload whether the lease covers it. The first has a condition, and finds the object.
		held []bool
	}{
		{"it has more time", smallObjects, []bool{true, true}},
		{"it has no condition", func(d *connector.Destination) { d.TimeoutMs = 600_000 }, []bool{false, true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBundle(t)
			s := b.strictStore(1 << 20)
			b.push("p", 300)
			b.pass(b.archiver(s.putAndFail))

			var held []bool
			b.pass(b.archiver(func(ctx context.Context, o connector.Object) error {
				deadline, _ := ctx.Deadline()
				heldUntil := b.number("select ceil(extract(epoch from held_until) * 1000)::bigint from waggle.archive")
				held = append(held, int64(heldUntil) >= deadline.UnixMilli())
				return s.put(ctx, o)
			}, c.settings))
			require.Equal(t, c.held, held)
			require.Equal(t, 300, b.number("select next_offset from waggle.archive"))
		})
	}
}

func TestARenewalDoesNotShortenALease(t *testing.T) {
	b := newBundle(t)
	b.push("p", 5)
	g, p := b.due(b.archiver(b.put))
	lease, err := store.Claim(t.Context(), b.env, g, p, time.Hour)
	require.NoError(t, err)

	require.NoError(t, lease.Hold(t.Context(), leaseLength))
	require.Equal(t, 1, b.number("select count(*) from waggle.archive where held_until > now() + interval '50 min'"))
}

func TestAStaleHolderDoesNotReplaceACutObject(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(sizeLimit)
	b.push("p", 300)
	b.pass(b.archiver(storeIsDown))

	overtaken := sync.OnceFunc(func() {
		s.drain(smallObjects)
		s.limit.Store(1 << 20)
		b.problem = nil
	})
	b.pass(b.archiver(func(ctx context.Context, o connector.Object) error {
		overtaken()
		return s.put(context.WithoutCancel(ctx), o)
	}))
	b.stored = s.Objects()
	b.requireAll()
	require.NoError(t, b.problem, "a lost lease is no failure of the store")
}

// archivedBesides returns the payloads of all objects but one.
func archivedBesides(b *bundle, name string) []int {
	others := &bundle{t: b.t, stored: b.objects()}
	delete(others.stored, name)
	return others.archived()
}

func TestARestoreThatForgetsACutLosesNothing(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(sizeLimit)
	b.push("p", 300)
	b.pass(b.archiver(storeIsDown))
	b.exec("create table public.backup as table waggle.archive")

	b.pass(b.archiver(s.put, smallObjects))
	b.pass(b.archiver(s.putAndFail, smallObjects))
	require.Len(t, s.Objects().Lines(t), 1)

	b.exec("delete from waggle.archive; insert into waggle.archive table public.backup")
	s.limit.Store(1 << 20)
	s.drain()
	b.requireAll()
}

func TestAStaleHolderNeitherCutsNorDropsAPlan(t *testing.T) {
	b := newBundle(t)
	b.push("p", 5)
	g, p := b.due(b.archiver(b.put))
	stale, err := store.Claim(t.Context(), b.env, g, p, leaseLength)
	require.NoError(t, err)

	b.pass(b.archiver(b.putAndFail))
	require.ErrorIs(t, stale.Drop(t.Context()), store.ErrLost)
	require.ErrorIs(t, stale.Cut(t.Context(), 1, 0, 0), store.ErrLost)
}

func TestAMessageAboveTheLimitIsNamedAndCanBeSkipped(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		t.Run(fmt.Sprint("interrupted ", interrupted), func(t *testing.T) {
			b := newBundle(t)
			s := b.strictStore(sizeLimit)
			tiny := func(d *connector.Destination) { d.ObjectBytes = sizeLimit }
			b.push("p", 3)
			b.pushLarge()
			b.push("p", 3)
			if interrupted {
				b.pass(b.archiver(storeIsDown))
			}

			s.drain(tiny)
			require.Equal(t, []int{0, 1, 2}, b.archived())
			require.ErrorContains(t, b.problem, `partition "p": the message at offset 3 `)
			require.ErrorContains(t, b.problem, "to offset 4")
			if interrupted {
				b.pass(b.archiver(storeIsDown, tiny))
			}

			b.seek(4)
			s.drain(tiny)
			require.Equal(t, []int{0, 1, 2, 4, 5, 6}, b.archived())
		})
	}
}

func TestSkippingTheMessageOfACutObjectRepeatsNothing(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(1 << 20)
	b.pushLarge()
	b.push("p", 3)
	b.pass(b.archiver(s.putAndFail))

	s.limit.Store(sizeLimit)
	tiny := func(d *connector.Destination) { d.ObjectBytes = sizeLimit }
	s.drain(tiny)
	require.ErrorContains(t, b.problem, "the message at offset 0 ")

	b.seek(1)
	s.drain(tiny)
	cut := b.objects().Names()[0]
	require.Less(t, len(b.objects()[cut]), 50)
	require.Equal(t, []int{1, 2, 3}, archivedBesides(b, cut))
}

func TestRaisingTheStoresLimitEndsARefusalForSize(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(sizeLimit)
	b.pushLarge()
	b.pass(b.archiver(storeIsDown))
	s.drain()
	require.ErrorContains(t, b.problem, "raise the store's limit")

	s.limit.Store(1 << 20)
	s.drain()
	b.requireAll()
}

func TestAPermittedPrefixEndsARefusal(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		t.Run(fmt.Sprint("interrupted ", interrupted), func(t *testing.T) {
			b := newBundle(t)
			s := b.strictStore(1 << 20)
			b.push("p", 5)
			if interrupted {
				b.pass(b.archiver(storeIsDown, prefix("denied")))
			}
			s.drain(prefix("denied"))
			require.ErrorContains(t, b.problem, "below the prefix")

			s.drain(prefix("permitted"))
			b.requireAll()
		})
	}
}

func TestLoweringObjectBytesGivesASlowUploadMoreTime(t *testing.T) {
	b := newBundle(t)
	b.push("p", 300)
	needsAMinute := func(ctx context.Context, o connector.Object) error {
		if deadline, _ := ctx.Deadline(); time.Until(deadline) < time.Minute {
			return context.DeadlineExceeded
		}
		return b.put(ctx, o)
	}
	b.pass(b.archiver(needsAMinute))
	require.Empty(t, b.objects())

	b.pass(b.archiver(needsAMinute, smallObjects))
	b.requireAll()
}

func TestAWiderFilterKeepsAnInterruptedObjectWithinMemory(t *testing.T) {
	b := newBundle(t)
	s := b.strictStore(1 << 30)
	b.push("p", 1)
	for range 120 {
		b.pushLarge()
	}
	b.pass(b.archiver(s.putAndFail, func(d *connector.Destination) { d.Filter = "@.payload == 0" }))

	const memory = 128 << 10
	a := b.archiver(s.put)
	a.MaxBytes = workingBytes + memory
	for range 3 {
		b.pass(a)
	}

	b.stored = s.Objects()
	b.requireAll()
	for _, body := range b.stored {
		require.Less(t, len(body), memory+compressorLag)
	}
}
