package step

import (
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/task"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg"
	"waggle/pg/pgtest"
)

var withoutLetters = map[string]any{"deadLetterQueue": false, "dlqAfterMaxRetries": false}

// jobEndings would each end a running job in a state.
var jobEndings = map[string]struct {
	state jobinfo.State
	end   func(f *fixture, j delivered)
}{
	"retries":        {jobinfo.DeadLettered, func(f *fixture, j delivered) { f.fail(j, 0, "declined") }},
	"dlq":            {jobinfo.DeadLettered, func(f *fixture, j delivered) { f.ack(j, broker.AckDLQ, "") }},
	"delivery limit": {jobinfo.DeadLettered, func(f *fixture, _ delivered) { f.crash() }},
	"no dead letters": {jobinfo.Dropped, func(f *fixture, j delivered) {
		f.Configure(f.t, normal, withoutLetters)
		f.fail(j, 0, "declined")
	}},
	"transaction": {jobinfo.DeadLettered, func(f *fixture, j delivered) {
		ack := broker.Operation{Ack: new(failureOf(j, 0, "declined")), Group: taskinfo.Group}
		f.must(f.env.Broker.Transact(f.t.Context(), broker.Transaction{
			Tenant: f.tenant, Operations: []broker.Operation{ack},
		}))
	}},
	"dlq after a wake": {jobinfo.DeadLettered, func(f *fixture, j delivered) {
		phases["woken"](f, j)
		f.ack(f.pop("1"), broker.AckDLQ, "")
	}},

	"cancelled and failed": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.cancel(j, jobinfo.Cancelling)
		f.fail(j, 5, "stopped")
	}},
	"cancelled and expired": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.cancel(j, jobinfo.Cancelling)
		f.expireLeases()
	}},
	"cancelled and given back": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.cancel(j, jobinfo.Cancelling)
		j.ack.Sequential = true
		f.ack(j, broker.AckRetry, "")
	}},
	"cancelled and suspended": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.store(j, sleep("nap"))
		f.cancel(j, jobinfo.Cancelling)
		require.False(f.t, f.suspend(j, "nap"))
	}},
	"cancelled while retrying": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		ack := failureOf(j, 5, "timeout")
		ack.Delay = new(time.Hour)
		require.Empty(f.t, f.tryAck(ack).Error)
		f.cancel(j, jobinfo.Cancelling)
	}},
	"cancelled after a crash": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.expireLeases()
		f.cancel(j, jobinfo.Cancelling)
	}},
	"cancelled while suspended": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.fail(j, 5, "timeout")
		f.await(f.pop("1"), sleep("nap"))
		f.cancel(j, jobinfo.Cancelling)
		require.Equal(f.t, 1, f.count("open_message"))
	}},
	"cancelled when woken": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		phases["woken"](f, j)
		f.cancel(j, jobinfo.Cancelling)
	}},
	"cancelled when unread": {jobinfo.Cancelled, func(f *fixture, j delivered) {
		f.await(j, sleep("nap"))
		f.seekBack()
		f.cancel(j, jobinfo.Cancelling)
	}},
}

func TestEveryEndingUndoesAJobFirst(t *testing.T) {
	t.Parallel()
	for name, c := range jobEndings {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			j := f.charge(f.start("1"))
			c.end(f, j)
			require.True(t, f.status(j, jobinfo.Ready).Undoing)
			require.Equal(t, 1, f.count("replay"))

			peer := f.peer(nil)
			j = peer.pop("1")
			require.Equal(t, j.attempt-1, j.uncounted, "it has no failures")
			require.Equal(t, c.state == jobinfo.Cancelled, peer.undoing(j).Cancelled)
			peer.undoCharge(j)

			for _, attempt := range f.status(j, c.state).Attempts {
				require.NotEqual(t, jobinfo.AttemptCompleted, attempt.Outcome)
			}
			require.Equal(t, c.state == jobinfo.DeadLettered, f.count("dead_letter") == 1)
			require.Zero(t, f.count("replay")+f.count("open_message")+f.count("job_step where kind = 'undoing'"))
			f.popNothing()
		})
	}
}

func TestAJobWithoutAnUndoEndsAtOnce(t *testing.T) {
	f := newFixture(t)
	f.ack(f.charge(f.start("0")), broker.AckCompleted, "")
	failed, cancelled := f.start("1"), f.start("2")
	f.store(failed, stepOf("log", "1"))

	f.ack(failed, broker.AckDLQ, "")
	f.await(cancelled, sleep("nap"))
	f.cancel(cancelled, jobinfo.Cancelled)
	f.status(failed, jobinfo.DeadLettered)
	f.popNothing()
}

func TestTheStepThatMeetsTheCancellationIsUndone(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.cancel(j, jobinfo.Cancelling)
	_, err := f.Store(t.Context(), j.Holder, undoable("charge"))
	require.ErrorIs(t, err, ErrCancelled)
	f.fail(j, 0, "")

	f.undo(f.pop("1"), "charge", 0)
	f.status(j, jobinfo.Cancelled)
}

func TestAnUndoingJobKeepsItsKey(t *testing.T) {
	f := newFixture(t)
	items := []broker.PushItem{itemOf("1"), itemOf("2")}
	for i := range items {
		items[i].Metadata = items[i].Metadata.WithKey([]byte("order"))
	}
	f.push(items[0])
	j := f.charge(f.pop("1"))
	f.push(items[1])
	f.ack(j, broker.AckDLQ, "")

	answer, err := f.env.Broker.Pop(t.Context(), broker.PopRequest{
		Tenant: f.tenant, Queue: normal, Group: taskinfo.Group, Batch: 2, PerKey: 2, Delivery: broker.PerKey,
	})
	require.NoError(t, err)
	defer answer.Release()
	require.Len(t, answer.Parts[0].Messages, 1)

	j.Lease = answer.Lease
	f.undo(j, "charge", 1)
	f.popNothing()
	f.undo(j, "reserve", 0)
	f.pop("2")
}

func TestAnUndoingJobKeepsItsUniqueValue(t *testing.T) {
	f := newFixture(t)
	isDuplicate := func(id string) bool {
		item := itemOf("1")
		item.TransactionID, item.HasTransactionID = id, true
		unique := task.Unique{Value: "v", Message: item}
		submitted, err := f.tasks.Submit(t.Context(), task.Caller{Tenant: f.tenant}, unique)
		require.NoError(t, err)
		return submitted.Duplicate
	}
	require.False(t, isDuplicate("a"))
	f.ack(f.charge(f.pop("1")), broker.AckDLQ, "")

	require.True(t, isDuplicate("b"))
	f.undoCharge(f.pop("1"))
	require.False(t, isDuplicate("c"))
}

// No broker gives a hint.
func TestAFlowWaitsForTheUndosOfItsJob(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"retries", "cancelled while suspended", "cancelled when unread", "no dead letters"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("f", "1")))
			jobEndings[name].end(f, f.charge(f.pop("1")))
			j := f.pop("1")

			f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("witness", "2")))
			f.ack(f.pop("2"), broker.AckCompleted, "")
			f.background(f.flows.Lead)
			testkit.Eventually(t, "a poll", func() bool { return f.count("flow where ended_at is not null") > 0 })
			require.Equal(t, 1, f.count("flow where ended_at is null"))

			f.undoCharge(j)
			testkit.Eventually(t, "the flow to end", func() bool { return f.count("flow where ended_at is null") == 0 })
			page, err := f.flows.Jobs(t.Context(), f.tenant, "f", client.FlowJobQuery{Limit: 1})
			require.NoError(t, err)
			require.EqualValues(t, jobEndings[name].state, page.Rows[0].State)
			if jobEndings[name].state != jobinfo.Cancelled {
				require.Equal(t, "declined", page.Rows[0].Error)
			}
		})
	}
}

// The poller has passed the suspended job, and no broker gives a hint.
func TestAFlowFindsTheUndoneEndOfItsSuspendedJob(t *testing.T) {
	f := newFixture(t)
	f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("f", "1")))
	j := f.charge(f.pop("1"))
	f.await(j, sleep("nap"))
	f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("witness", "2")))
	f.ack(f.pop("2"), broker.AckCompleted, "")
	f.background(f.flows.Lead)
	testkit.Eventually(t, "a poll", func() bool { return f.count("flow where ended_at is not null") == 1 })

	f.cancel(j, jobinfo.Cancelling)
	f.undoCharge(f.pop("1"))
	testkit.Eventually(t, "the flow to end", func() bool { return f.count("flow where ended_at is null") == 0 })
}

func TestTheChildrenOfAnUndoingJobAreCancelledAndUndone(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.charge(f.start("0"))
	f.submitChild(planOf(f.store(parent, runWait).Flow, "1"))
	require.True(t, f.suspend(parent, runWait.Name))
	child := f.charge(f.pop("1"))
	f.await(child, sleep("nap"))

	f.cancelParent(parent)
	both := f.popFrom(normal)
	require.Len(t, both, 2)
	for _, j := range both {
		f.undoCharge(j)
		f.status(j, jobinfo.Cancelled)
	}
}

func TestCancellingAFailedJobThatIsUndoingCancelsItsChildren(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.charge(f.start("0"))
	f.submitChild(planOf(f.store(parent, runWait).Flow, "1"))
	f.fail(parent, 0, "declined")

	f.cancelParent(parent)
	f.undoCharge(f.pop("0"))
	f.status(parent, jobinfo.DeadLettered)
}

// startMany returns running jobs whose payloads count from 0.
func (f *fixture) startMany(count int) []delivered {
	items := make([]broker.PushItem, count)
	for i := range items {
		items[i] = itemOf(strconv.Itoa(i))
	}
	f.push(items...)
	jobs := f.popFrom(normal)
	require.Len(f.t, jobs, count)
	return jobs
}

// The requests share rounds, so the steps, acks and claims of a job meet before any of them is committed.
func TestNoEndingMissesAStepOfItsOwnRound(t *testing.T) {
	f := newFixture(t)
	f.ack(f.charge(f.start("0")), broker.AckCompleted, "")
	jobs := f.startMany(60)

	stored := make([]bool, len(jobs))
	var redelivered []delivered
	var requests sync.WaitGroup
	for i, j := range jobs {
		requests.Go(func() {
			_, err := f.Store(t.Context(), j.Holder, undoable("charge"))
			stored[i] = err == nil
			assert.True(t, stored[i] || errors.Is(err, ErrLeaseLost), err)
		})
	}
	for _, j := range jobs {
		requests.Go(func() { assert.Empty(t, f.tryAck(failureOf(j, 0, "declined")).Error) })
	}
	requests.Go(func() { redelivered = f.popFrom(normal) })
	requests.Wait()

	for _, j := range append(redelivered, f.popFrom(normal)...) {
		f.undo(j, "charge", 0)
	}
	for i, j := range jobs {
		steps := timeline(f.status(j, jobinfo.DeadLettered))
		require.Equal(t, stored[i], len(steps) > 0)
		require.Subset(t, []string{"undo charge completed"}, steps)
	}
}

func TestUndosCostFewQueries(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	f := openFixture(t, tap.URL(), nil).as(broker.DefaultTenant)
	lookups := func() int { return len(tap.Take().With("find_undoable")) }

	f.fail(f.start("1"), 1, "timeout")
	plain := f.pop("1")
	f.await(plain, sleep("nap"))
	f.cancel(plain, jobinfo.Cancelled)
	f.ack(f.start("2"), broker.AckDLQ, "")
	require.Zero(t, lookups(), "a group without undos looks for none")

	f.ack(f.charge(f.start("3")), broker.AckCompleted, "")
	require.Equal(t, 1, lookups(), "the completion of a job with undos does")

	f.ack(f.start("4"), broker.AckCompleted, "")
	jobs := f.startMany(40)
	for _, j := range jobs {
		f.store(j, undoable("charge"))
	}
	require.Zero(t, lookups(), "steps, claims and other completions do not")

	var acks []broker.AckItem
	for _, j := range jobs[:20] {
		acks = append(acks, failureOf(j, 0, "declined"))
	}
	f.env.Broker.Ack(t.Context(), f.tenant, taskinfo.Group, acks)
	require.Equal(t, 1, lookups())

	for _, j := range jobs[20:] {
		f.cancel(j, jobinfo.Cancelling)
	}
	tap.Take()
	f.expireLeases()
	require.Len(t, f.popFrom(normal), 40, "the round that has begun to undo a job delivers it")
	require.Equal(t, 1, lookups())

	var places []jobinfo.Place
	for _, j := range jobs {
		places = append(places, f.placeOf(j))
	}
	tap.Take()
	f.must(f.env.Broker.InspectJobs(pg.OneHistory(t.Context()), places))
	require.Equal(t, 1, lookups())
}

// placeOf needs the fixture to have one partition.
func (f *fixture) placeOf(j delivered) jobinfo.Place {
	place := jobinfo.Place{GroupName: taskinfo.Group, Offset: j.Job.Offset}
	row := f.env.DB.Pool().QueryRow(f.t.Context(), `select g.queue_id, g.id, p.id
		from waggle.partition p join waggle.consumer_group g using (queue_id) where p.name = 'p'`)
	require.NoError(f.t, row.Scan(&place.Queue, &place.Group, &place.Partition))
	return place
}
