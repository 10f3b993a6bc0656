package dispatch

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/fixture"
	"waggle/internal/lib/chans"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestPhases(t *testing.T) {
	t.Parallel()
	for from := created; from <= finished; from++ {
		assert.Equal(t, finished, from.after(decided))
		assert.Equal(t, from == created, from.after(admitted) != from)
		assert.False(t, from.after(claimEnded).hasClaim())
		assert.Equal(t, from.hasClaim(), from.after(timeRanOut).hasClaim())
		assert.Equal(t, from.hasClaim(), from.after(dismissed).hasClaim(), "a dismissal waits for the claim")
		assert.False(t, from.after(dismissed).after(claimEnded).isInLine())

		if from.isWaiting() {
			assert.True(t, from.after(claimBegan).hasClaim())
			assert.True(t, from.after(timeRanOut).isOverdue())
			assert.Equal(t, from.isOverdue(), from.after(claimBegan).after(claimEnded).isOverdue())
		}
	}
	assert.Equal(t, finished, leaving.after(claimEnded))
	assert.Equal(t, [decided + 1]phase{}, transitions[finished])
}

func TestACallEndsEmptyOnlyAfterAPollThatBeganAfterIt(t *testing.T) {
	t.Parallel()
	base := fixture.New(t, pgtest.New(t).URL)
	d := dispatcherOn(base)
	q, _ := base.CreatePartition(t, catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}, "p")
	group, err := base.DB.RegisterGroup(t.Context(), q.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	set, err := d.Open(q, "g", group)
	require.NoError(t, err)
	base.Tasks.Go(func() { d.poller.Run(base.Tasks.Context()) })
	d.StopPeriodicPolls()

	for range 3 {
		c := callFor(contract.PopRequest{})
		outcome, err := d.Serve(t.Context(), c, []*ReadySet{set}, time.Time{})
		require.NoError(t, err)
		require.Nil(t, outcome.Claim)
		require.True(t, d.poller.Status().PolledAt.After(c.arrived))
	}
}

func TestAFailedPollEndsOnlyTheCallsThatWaitedForIt(t *testing.T) {
	b := newBench(t)
	patient, late := b.pop(longPoll), b.pop(contract.PopRequest{})
	b.set.update(func() { require.NotNil(t, late.tryToConclude()) })

	pollTarget{b.Dispatcher}.Failed(errors.New("failed"), late.arrived.Add(-time.Second))
	require.Equal(t, overdue, b.phaseOf(late))
	pollTarget{b.Dispatcher}.Failed(errors.New("failed"), late.arrived.Add(time.Second))
	require.True(t, contract.IsUnavailable((<-late.done).err))
	require.Equal(t, waiting, b.phaseOf(patient))
}

func TestAFailedClaimEndsOnlyTheCallsThatCannotRetry(t *testing.T) {
	t.Parallel()
	failure := errors.New("failed")
	for name, row := range map[string]struct {
		req  contract.PopRequest
		err  error
		ends bool
	}{
		"a long poll":               {longPoll, failure, false},
		"a pop without a wait":      {contract.PopRequest{}, failure, true},
		"a shutdown":                {longPoll, contract.ErrClosed, true},
		"a lease that may be taken": {longPoll, pg.ErrUnknownOutcome, false},
		"autoAck that may be done":  {contract.PopRequest{Wait: true, AutoAck: true}, pg.ErrUnknownOutcome, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.timing.FailureRetry = time.Millisecond
			b.push("a")
			c := b.pop(row.req)
			b.nextClaim(c, "a").failed(row.err)

			require.Equal(t, row.ends, b.phaseOf(c) == finished)
			if !row.ends {
				require.Same(t, c, (<-b.claims).Call, "the partition is tried again")
			}
		})
	}
}

func TestAPauseLetsAClaimInFlightDeliver(t *testing.T) {
	b := newBench(t)
	b.push("a", "b")
	lucky, unlucky, idle := b.pop(longPoll), b.pop(longPoll), b.pop(longPoll)

	b.Pause(true)
	require.Zero(t, <-idle.done)
	require.Zero(t, b.Waiting())
	b.nextClaim(lucky, "a").answered(taken)
	b.nextClaim(unlucky, "b").answered(empty)
	require.NotNil(t, (<-lucky.done).Claim)
	require.Zero(t, <-unlucky.done)
	require.Equal(t, created, b.pop(longPoll).phase)
}

func TestACallThatIsLeavingEndsWithItsSet(t *testing.T) {
	b := newBench(t)
	b.push("a")
	c := b.pop(longPoll)
	b.Pause(true)
	b.QueueDeleted(1)
	require.Equal(t, finished, b.phaseOf(c))
	require.ErrorIs(t, (<-c.done).err, contract.ErrGone)
}

func TestOnlyAnAutoAckCallOutlastsItsSet(t *testing.T) {
	b := newBench(t)
	b.push("a", "b")
	leasing, consuming := b.pop(longPoll), b.pop(contract.PopRequest{Wait: true, AutoAck: true})

	b.QueueDeleted(1)
	require.ErrorIs(t, (<-leasing.done).err, contract.ErrGone)
	require.True(t, b.nextClaim(leasing, "a").Abandoned())
	require.Equal(t, leaving, b.phaseOf(consuming))
	b.nextClaim(consuming, "b").answered(taken)
	require.NotNil(t, (<-consuming.done).Claim)
	require.True(t, consuming.Displaced())
}

func TestACallThatGivesUpAsItsClaimEndsKnowsOfTheClaim(t *testing.T) {
	b := newBench(t)
	for err, mayHaveClaimed := range map[error]bool{
		contract.ErrResponseLost: true, pg.ErrUnknownOutcome: true, contract.ErrGone: false,
	} {
		c := b.pop(contract.PopRequest{AutoAck: true})
		c.finish(Outcome{err: err})
		require.Equal(t, mayHaveClaimed, c.abandon(context.Canceled).mayHaveClaimed(), err)
	}

	b.push("a")
	_, err := b.pop(contract.PopRequest{AutoAck: true}).conclude(t.Context(), time.Now())
	require.ErrorIs(t, err, pg.ErrUnknownOutcome)
}

func TestACallThatNeedsAllOfAQueueHurriesItsLoad(t *testing.T) {
	b := newBench(t)
	b.set.loading = loading{done: make(chan struct{}), hurried: make(chan struct{})}
	c := b.pop(contract.PopRequest{})
	require.False(t, chans.IsClosed(b.set.loading.hurried))

	require.Equal(t, (<-chan struct{})(b.set.loading.done), c.tryToConclude())
	require.True(t, chans.IsClosed(b.set.loading.hurried))
}

// What a pop waits for in one partition says nothing of the group's beginning in another.
func TestAGroupWaitsForThePartitionThatItNames(t *testing.T) {
	t.Parallel()
	d := idleDispatcher(t)
	q := &catalog.Queue{
		ID: 1, QueueKey: catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}, CreatedAt: time.Now(),
	}
	req := Request{PopRequest: contract.PopRequest{Tenant: contract.DefaultTenant, Queue: "q"}}
	req.Group, req.Pinned, req.Partition = "g", true, "p"
	d.Expect(&req, NewCall(req, time.Now(), nil))
	for partition, expected := range map[string]bool{"p": true, "other": false, "": true} {
		require.Equal(t, expected, d.Expected(q, "g", partition), partition)
	}
}
