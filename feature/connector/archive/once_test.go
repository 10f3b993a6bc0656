package archive

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
)

func TestARetryRewritesTheSameObjectWhateverItsSettings(t *testing.T) {
	b := newBundle(t)
	b.push("p", 10)
	b.pass(b.archiver(b.putAndFail))
	first := b.objects()
	require.Len(t, first, 1)
	require.Equal(t, -1, b.number("select committed from waggle.cursor"))

	b.push("p", 2)
	b.pass(b.archiver(b.put, func(d *connector.Destination) {
		d.Prefix, d.ObjectCompression, d.ObjectBytes = "other", "zstd", 1
	}))

	b.requireAll()
	names := b.objects().Names()
	require.Len(t, names, 3)
	require.Equal(t, first[names[0]], b.objects()[names[0]])
	require.Regexp(t, `^default/orders/p/\d{8}T\d{6}\.\d{6}Z-0{19}-0{18}9-[0-9a-f]{12}\.jsonl\.gz$`, names[0])
	require.Regexp(t, `^other/default/orders/p/.*\.jsonl\.zst$`, names[2])
	require.Equal(t, 11, b.number("select committed from waggle.cursor"))
}

func TestALateUploadChangesNothing(t *testing.T) {
	b := newBundle(t)
	b.push("p", 5)

	// While the first broker is paused, a second one archives more, and leaves a plan of its own unconfirmed.
	b.pass(b.archiver(func(ctx context.Context, o connector.Object) error {
		b.push("p", 5)
		b.pass(b.archiver(b.put))
		b.push("p", 5)
		b.pass(b.archiver(b.putAndFail))
		return b.put(ctx, o)
	}))

	b.push("p", 5)
	b.pass(b.archiver(b.put))
	b.requireAll()
}

func TestAStaleHolderUploadsNothing(t *testing.T) {
	b := newBundle(t)
	b.push("p", 5)
	stale := b.archiver(b.put)
	g, p := b.due(stale)
	lease, err := store.Claim(t.Context(), b.env, g, p, leaseLength)
	require.NoError(t, err)

	_, err = store.Claim(t.Context(), b.env, g, p, leaseLength)
	require.ErrorIs(t, err, store.ErrLost, "a live lease excludes others")

	b.push("p", 5)
	b.pass(b.archiver(b.put))
	_, err = stale.write(t.Context(), lease, p, 1<<20)
	require.ErrorIs(t, err, store.ErrLost)
	require.ErrorIs(t, lease.Extend(t.Context(), leaseLength), store.ErrLost)
	b.requireAll()
}

func TestAnOutdatedScanClaimsNothing(t *testing.T) {
	b := newBundle(t)
	b.push("p", 5)
	late := b.archiver(b.put)
	g, p := b.due(late)

	b.pass(b.archiver(b.putAndFail))
	b.exec("update waggle.archive set held_until = '-infinity'")
	_, err := late.attempt(t.Context(), g, p, 1<<20)
	require.ErrorIs(t, err, store.ErrLost, "an object has been planned since")

	b.pass(b.archiver(b.put))
	_, err = late.attempt(t.Context(), g, p, 1<<20)
	require.ErrorIs(t, err, store.ErrLost, "the range has been archived since")
	b.requireAll()
}

func TestARetryKeepsMessagesThatRetentionHasRemoved(t *testing.T) {
	b := newBundle(t)
	b.push("p", 3)
	b.push("p", 3)
	b.pass(b.archiver(b.putAndFail))

	b.expire(3)
	b.push("p", 3)
	b.pass(b.archiver(b.put))
	b.requireAll()
}

func TestAPlannedRangeThatHasExpiredHoldsNothingUp(t *testing.T) {
	b := newBundle(t)
	b.push("p", 3)
	b.pass(b.archiver(func(context.Context, connector.Object) error { return errStore }))

	b.push("p", 3)
	b.push("p", 3)
	b.expire(6)
	b.pass(b.archiver(b.put))
	require.Equal(t, numbersFrom(6, 9), b.archived())
	require.Len(t, b.objects(), 1)
}

func TestMovingTheCursorRepeatsNothing(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put)
	b.push("p", 6)
	b.pass(b.archiver(b.putAndFail))

	b.seek(3) // like an ack of half of the planned range
	b.pass(a)
	b.requireAll()

	b.seek(0)
	b.pass(a)
	b.requireAll()
	require.Equal(t, 5, b.number("select committed from waggle.cursor"), "the lag returns to zero")

	_, err := b.env.Broker.DeleteGroup(t.Context(), broker.DefaultTenant, testGroup, new(testQueue), true)
	require.NoError(t, err)
	b.push("p", 2)
	b.pass(a)
	b.requireAll()
}

func TestASeekForwardSkipsAllButThePlannedRange(t *testing.T) {
	b := newBundle(t)
	b.push("p", 2)
	b.pass(b.archiver(func(context.Context, connector.Object) error { return errStore }))

	b.push("p", 4)
	b.seek(5)
	b.pass(b.archiver(b.put))
	require.Equal(t, []int{0, 1, 5}, b.archived())
}

func TestARecreatedQueueAddsToTheArchive(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put, func(d *connector.Destination) { d.StartFrom = "new" })
	b.pass(a)

	for range 3 {
		b.push("p", 3)
		b.pass(a)
		_, err := b.env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, testQueue)
		require.NoError(t, err)
	}
	b.requireAll()
}

func TestARangeIsNotFilledFromARecreatedPartition(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put)
	b.push("p", 3)
	g, p := b.due(a)
	lease, err := store.Claim(t.Context(), b.env, g, p, leaseLength)
	require.NoError(t, err)

	_, err = b.env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, testQueue)
	require.NoError(t, err)
	b.push("p", 3)
	_, err = a.write(t.Context(), lease, p, 1<<20)
	require.ErrorIs(t, err, store.ErrLost)

	b.pass(a)
	require.Equal(t, numbersFrom(3, 6), b.archived())
}

func TestARestoredDatabaseReplacesNoObject(t *testing.T) {
	b := newBundle(t)
	b.push("p", 3)
	b.pass(b.archiver(b.put))

	b.exec("delete from waggle.archive; update waggle.cursor set committed = -1")
	b.pass(b.archiver(b.put))
	require.Len(t, b.objects(), 2)
}

func TestTenantsAreArchivedSeparately(t *testing.T) {
	b := newBundle(t)
	tenant := uuid.New()
	b.push("p", 2)
	b.pass(b.archiver(b.put))

	item := broker.PushItem{Queue: testQueue, Partition: "p", Payload: []byte("7")}
	require.Zero(t, b.env.Broker.Push(t.Context(), tenant, "", []broker.PushItem{item})[0].Cause)
	clear(b.stored)
	b.pass(b.archiver(b.put, func(d *connector.Destination) { d.Tenant = tenant }))

	require.Equal(t, []int{7}, b.archived())
	require.Regexp(t, "^"+tenant.String()+"/orders/p/", b.objects().Names()[0])
}
