package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/pg"
)

func TestCallsGetTheirOwnPartitionsInOrderOfArrival(t *testing.T) {
	b := newBench(t)
	first, second, third := b.pop(longPoll), b.pop(longPoll), b.pop(longPoll)
	b.push("a", "b")
	claim := b.nextClaim(first, "a")
	b.nextClaim(second, "b")
	require.Empty(t, b.claims)

	claim.answered(taken)
	require.Same(t, &claim.Claim, (<-first.done).Claim)
	require.Empty(t, b.claims, "the partition is leased")
	require.False(t, b.Released(b.set.queue, b.partition("a"), 1, 0, 4, false), "a local pop takes the rest")
	b.nextClaim(third, "a")
}

func TestAPinnedCallGoesFirst(t *testing.T) {
	b := newBench(t)
	older := b.pop(longPoll)
	pinned := b.pop(contract.PopRequest{Wait: true, Pinned: true, Partition: "b"})
	b.push("b", "a")
	b.nextClaim(pinned, "b")
	b.nextClaim(older, "a")
}

func TestAWakeDuringAnEmptyClaimLeadsToAnother(t *testing.T) {
	b := newBench(t)
	b.push("a")
	c := b.pop(longPoll)
	b.Wakes().HandleWake(nil, "q", "a")
	b.nextClaim(c, "a").answered(empty)
	b.nextClaim(c, "a").answered(empty)
	require.Empty(t, b.claims)
	require.Equal(t, waiting, b.phaseOf(c))
}

func TestAnOverdueCallStopsFollowingWakesThatOthersWin(t *testing.T) {
	b := newBench(t)
	b.push("a")
	c := b.pop(contract.PopRequest{})
	b.set.update(func() { c.tryToConclude() })

	for range maxLostClaims {
		b.Wakes().HandleWake(nil, "q", "a")
		b.nextClaim(c, "a").answered(empty)
	}
	require.Empty(t, b.claims)
	b.push("b")
	b.nextClaim(c, "a")
}

// What an ack says of a cursor is worth nothing once a seek has moved it, however late the ack is answered.
func TestALateReleaseHidesNothing(t *testing.T) {
	b := newBench(t)
	b.push("a")
	b.Wakes().CursorsMoved(contract.DefaultTenant, "q", "g", pg.Moved{Queue: 1, Generation: 1}, false)
	b.nextClaim(b.pop(contract.PopRequest{AutoAck: true}), "a").answered(taken)

	require.True(t, b.Released(b.set.queue, b.partition("a"), 1, 0, 9, false), "five are left")
}

func TestNoClaimIsMadeWhileResponsesUseUpTheirMemory(t *testing.T) {
	b := newBench(t)
	b.ReserveResponse(1)
	b.push("a")
	c := b.pop(longPoll)
	require.Empty(t, b.claims)
	require.Empty(t, b.Flushes().ClaimsForAppend(b.set.queue, b.partition("a"), 1))

	b.ReleaseResponse(1)
	b.nextClaim(c, "a")
}

// What polls find of a queue that is still loading is an arbitrary part of it.
func TestTheFirstCallOfAGroupWaitsForAPage(t *testing.T) {
	b := newBench(t)
	b.timing.FirstPageWait = time.Hour
	b.set.loading.hasFirstPage = false
	b.push("a")
	c := b.pop(longPoll)
	require.Empty(t, b.claims)

	b.set.update(func() { b.set.addPage(nil, false) })
	b.nextClaim(c, "a")
}

func TestALongPollWaitsToFillItsBatch(t *testing.T) {
	b := newBench(t)
	b.set.queue.Options.MinPopWaitTime = int(time.Hour.Milliseconds())
	c := b.pop(contract.PopRequest{Wait: true, Batch: 2})
	b.push("a")
	require.Empty(t, b.claims, "a partition with an unknown cursor counts as one message")

	b.push("b")
	b.nextClaim(c, "a", "b")
	waits, _ := b.FillWaits()
	require.EqualValues(t, 1, waits)
}

func TestEmptyClaimsWidenTheNext(t *testing.T) {
	b := newBench(t)
	b.push("a", "b", "c", "d", "e", "f")
	c := b.pop(longPoll)
	for _, name := range []string{"a", "b", "c"} {
		b.nextClaim(c, name).answered(empty)
	}
	b.nextClaim(c, "d", "e")
}

func TestAnUnusedAllowanceIsRefundedToItsReading(t *testing.T) {
	t.Parallel()
	readAt := time.Now()
	rate := rateEstimate{readAt: readAt}
	rate.refund(allowance{messages: 8, readAt: readAt}, taken)
	require.Equal(t, 3, rate.allowance)
	rate.refund(allowance{messages: 8, readAt: readAt.Add(-time.Second)}, empty)
	require.Equal(t, 3, rate.allowance)
}

// What a load that began before the announcement says of leases may be older than their release.
func TestLeasesLoadedBeforeAnAnnouncementAreDoubted(t *testing.T) {
	t.Parallel()
	for isAnnounced, want := range map[bool]readyset.State{false: readyset.Leased, true: readyset.Suspect} {
		t.Run("", func(t *testing.T) {
			b := newBench(t)
			b.timing.YoungSetAge = time.Hour
			b.set.loading.done = make(chan struct{})
			if isAnnounced {
				b.Wakes().InterestAnnounced()
			}
			require.True(t, b.set.addPage([]pg.Readiness{{Partition: 1, Name: "p", LeaseRemaining: time.Hour}}, true))
			require.Equal(t, want, b.set.partitions.Find(1).State())
		})
	}
}

func TestASeekDuringALoadRestartsIt(t *testing.T) {
	b := newBench(t)
	b.set.group.Registered = true
	b.set.loading.done = make(chan struct{})
	b.set.reload()
	require.False(t, b.set.addPage(nil, true))
	require.True(t, b.set.addPage(nil, true))
}
