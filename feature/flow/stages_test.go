package flow

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/testkit"
	"waggle/pg"
)

func TestAStageStartsWhenAllJobsBeforeItHaveEnded(t *testing.T) {
	byHintAndByPoll(t, func(f *fixture, advance func()) {
		f.submit(planOf("a", "a 1 2", "a", "b 3"))
		jobs := f.pop("a", "1", "2")
		f.complete(`"two"`, jobs[1])
		f.AckTasks(f.t, broker.AckFailed, "again", jobs[0])
		advance()
		f.pop("b")
		status := f.status(client.FlowRunning)
		require.Equal(f.t, client.FlowStage{Jobs: 2, Running: 1, Completed: 1, Tasks: []string{}}, status.Stages[1])
		require.Equal(f.t, "again", status.WaitingFor.Error)

		f.complete(`"one"`, f.pop("a", "1")...)
		advance()
		f.complete("", f.pop("b", "3")...)
		advance()
		require.NotZero(f.t, f.status(client.FlowCompleted).EndedAt)

		f.exec("delete from waggle.message_history")
		outcomes := f.outcomes(1)
		require.Equal(f.t, `"one""two"`, string(outcomes[0].Result)+string(outcomes[1].Result))
	})
}

func TestEmptyStagesEndAtOnce(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a", "a"))
	f.status(client.FlowCompleted)

	f.exec("delete from waggle.flow")
	f.submit(planOf("a 1", "a", "a"))
	f.complete("", f.pop("a", "1")...)
	f.follow()
	require.Equal(t, 2, f.status(client.FlowCompleted).Stage)
}

func TestAFlowIsSubmittedOnce(t *testing.T) {
	f := newFixture(t)
	slow, err := newSubmission(tenant, "", planOf("a 2"))
	require.NoError(t, err)
	f.submit(planOf("a 1"))

	require.ErrorIs(t, f.insert(pg.OneHistory(t.Context()), slow), store.ErrChanged)
	duplicate, err := f.Submit(t.Context(), tenant, "", planOf("a 3"))
	require.NoError(t, err)
	require.True(t, duplicate)
	f.pop("a", "1")
}

// readOutcomes reads the outcomes of the hinted jobs. The function that it returns records them, and starts nothing.
func (f *fixture) readOutcomes() (record func()) {
	f.awaitHints()
	ended, _, err := f.findEnded(pg.OneHistory(f.t.Context()), f.hints.places, smallBatches.maxBody)
	require.NoError(f.t, err)
	require.Len(f.t, ended, 1)
	outcome, err := f.outcomeOf(ended[0])
	require.NoError(f.t, err)

	return func() {
		require.NoError(f.t, f.env.Transact(f.t.Context(), func(_ context.Context, tx *pg.BundleTx) error {
			store.Record(tx, []*store.Job{outcome, outcome}, new([]*store.Flow))
			return nil
		}))
	}
}

func TestAStageStartsOnce(t *testing.T) {
	f := newFixture(t)
	ctx := pg.OneHistory(t.Context())
	f.submit(planOf("a 1", "a 2", "a 3"))
	f.complete("", f.pop("a", "1")...)
	record := f.readOutcomes()
	record()
	slow, err := f.nextStages(ctx, []*store.Flow{f.row()})
	require.NoError(t, err)

	f.poll()
	record()
	require.Equal(t, 1, f.row().Running)
	require.ErrorIs(t, f.commit(ctx, slow...), store.ErrChanged)

	f.complete("", f.pop("a", "2")...)
	f.readOutcomes()()
	require.ErrorIs(t, f.commit(ctx, slow...), store.ErrChanged, "the flow is ready, but for another stage")

	slow, err = f.nextStages(ctx, []*store.Flow{f.row()})
	require.NoError(t, err)
	f.must(f.Cancel(ctx, tenant, "", "f"))
	require.ErrorIs(t, f.commit(ctx, slow...), store.ErrChanged)
	f.pop("a")
}

// endings end the only job of queue a, by the text of its outcome.
var endings = map[string]func(f *fixture){
	"dead_lettered boom": func(f *fixture) {
		jobs := f.pop("a", "1")
		jobs[0].RetryLimit = new(0)
		f.AckTasks(f.t, broker.AckFailed, "boom", jobs...)
	},
	"dead_lettered no handler": func(f *fixture) {
		f.Configure(f.t, "a", map[string]any{"deliveryLimit": 1})
		for range 3 {
			f.pop("a", "1")
			f.endLeases()
		}
	},
	"dropped boom": func(f *fixture) {
		f.Configure(f.t, "a", map[string]any{"retryLimit": 0, "deadLetterQueue": false, "dlqAfterMaxRetries": false})
		f.AckTasks(f.t, broker.AckFailed, "boom", f.pop("a", "1")...)
	},
	"cancelled": func(f *fixture) {
		name := job.Name{Tenant: tenant, Queue: "a", Group: "tasks", Partition: "p", Offset: new(int64(0))}
		f.must(f.jobs.Cancel(f.t.Context(), name))
	},
	"dropped purged": func(f *fixture) { f.must(f.env.Broker.PurgeQueue(f.t.Context(), tenant, "a")) },
	"dropped size_limit": func(f *fixture) {
		f.AckTasks(f.t, broker.AckRetry, "", f.pop("a", "1")...)
		queues, err := f.env.DB.FindQueues(f.t.Context(), []pg.QueueName{{Tenant: tenant, Name: "a"}})
		require.NoError(f.t, err)
		held, err := f.jobAt(f.t.Context(), f.row(), 0)
		require.NoError(f.t, err)
		fenced, _ := f.Plane.Lead(f.t)
		_, _, err = fenced.DropPrefixes(f.t.Context(), queues[0], []pg.LogPrefix{{Partition: held.Partition, Below: 1}})
		require.NoError(f.t, err)
	},
	"dropped seek": func(f *fixture) {
		seek := pg.Seek{Queue: pg.QueueName{Tenant: tenant, Name: "a"}, Group: "tasks"}
		seek.Partition, seek.Offset = new("p"), new(int64(1))
		f.must(f.env.DB.SeekGroup(f.t.Context(), seek, pg.SeekPageSize))
	},
	"dropped queue_deleted": func(f *fixture) { f.must(f.env.Broker.DeleteQueue(f.t.Context(), tenant, "a")) },
	"dropped the job's consumer group": func(f *fixture) {
		f.must(f.env.Broker.DeleteGroup(f.t.Context(), tenant, "tasks", new("a"), true))
	},
	"unknown": func(f *fixture) {
		f.complete("", f.pop("a", "1")...)
		f.exec("delete from waggle.message_history")
	},
}

func TestEveryEndingCounts(t *testing.T) {
	t.Parallel()
	for want, end := range endings {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			plan := planOf("a 1", "b 2")
			plan.Continues = true
			f.submit(plan)
			f.poll()
			f.pop("b")

			end(f)
			f.poll()
			outcome := f.outcomes(0)[0]
			require.Contains(t, string(outcome.State)+" "+outcome.Error, want)
			f.pop("b", "2")
		})
	}
}

func TestAReplayResumesAFailedFlow(t *testing.T) {
	byHintAndByPoll(t, func(f *fixture, advance func()) {
		f.submit(planOf("a 1", "b 2"))
		for _, scope := range []broker.ReplayScope{broker.ScopeGroup, broker.ScopeQueue, broker.ScopeGroup} {
			f.deadLetter(f.pop("a", "1")...)
			advance()
			require.Equal(f.t, "boom", f.status(client.FlowFailed).Failure.Error)

			f.replay(scope)
			advance()
			require.Zero(f.t, f.status(client.FlowRunning).EndedAt)
			f.pop("b")
		}

		f.complete("7", f.pop("a", "1")...)
		advance()
		f.pop("b", "2")
		require.Equal(f.t, "7", string(f.outcomes(0)[0].Result))
	})
}

func TestAReplayOutdatesAnOutcomeThatIsNotRecordedYet(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1"))
	f.deadLetter(f.pop("a", "1")...)
	record := f.readOutcomes()

	f.replay(broker.ScopeGroup)
	record()
	f.follow()
	f.status(client.FlowRunning)
	require.Equal(t, 1, f.row().Running)
}

func TestAReplayDoesNotAffectALaterStage(t *testing.T) {
	f := newFixture(t)
	plan := planOf("a 1", "b 2")
	plan.Continues = true
	f.submit(plan)
	f.deadLetter(f.pop("a", "1")...)
	f.follow()

	f.replay(broker.ScopeQueue)
	f.complete("", f.pop("a", "1")...)
	f.follow()
	f.status(client.FlowRunning)
	require.Equal(t, "boom", f.outcomes(0)[0].Error)
}

func TestAStageOfADeletedQueueFails(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1", "b 2", "a 3"))
	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "b"))
	f.complete("", f.pop("a", "1")...)
	f.follow()
	f.poll()

	require.Contains(t, f.status(client.FlowFailed).Failure.Error, "queue_deleted")
	require.Equal(t, 1, f.count("queue"))
	f.pop("a")
}

func TestAFullQueueBlocksOnlyItsOwnFlows(t *testing.T) {
	f := newFixture(t)
	other := planOf("a 3", "a 4")
	other.ID = "other"
	f.submit(planOf("a 1", "b 2"))
	f.submit(other)
	f.exec(`update waggle.queue set version = version + 1, options = '{"maxBytes":1,"fullAt":2}' where name = 'b'`)

	f.complete("", f.pop("a", "1", "3")...)
	f.follow()
	f.poll()
	f.pop("a", "4")
	require.Contains(t, f.status(client.FlowRunning).Blocked, "maxBytes")

	f.Configure(t, "b", map[string]any{"maxBytes": 0})
	f.poll()
	f.pop("b", "2")
	require.Empty(t, f.status(client.FlowRunning).Blocked)
}

func TestACancelledFlowStartsNothing(t *testing.T) {
	f := newFixture(t)
	plan := planOf("a 1 2", "b 3")
	plan.Continues = true
	f.submit(plan)
	jobs := f.pop("a", "1", "2")
	f.AckTasks(t, broker.AckRetry, "", jobs[1])

	for range 2 {
		state, err := f.Cancel(t.Context(), tenant, "", "f")
		require.NoError(t, err)
		require.Equal(t, client.FlowCancelled, state)
	}
	f.complete("", jobs[0])
	f.follow()
	f.pop("a")
	f.pop("b")
	require.NotZero(t, f.status(client.FlowCancelled).EndedAt)
}

func TestAWaitEndsWhenAnotherBrokerEndsTheFlow(t *testing.T) {
	f := newFixture(t)
	peer := openFixture(t, f.URL, nil)
	f.submit(planOf("a 1"))

	var waiting sync.WaitGroup
	waiting.Go(func() {
		status, err := peer.Status(t.Context(), tenant, "f", job.Wait{For: time.Hour})
		assert.NoError(t, err)
		assert.Equal(t, client.FlowCompleted, status.State)
	})
	testkit.Eventually(t, "the wait", func() bool {
		pause, _ := peer.waits.poll(t.Context())
		return pause < time.Hour
	})

	f.complete("", f.pop("a", "1")...)
	f.follow()
	f.must(peer.waits.poll(t.Context()))
	waiting.Wait()
	require.Empty(t, peer.waits.byFlow)

	for range maxWaits {
		peer.waits.join(tenant)
	}
	require.ErrorIs(t, peer.waits.await(t.Context(), tenant, job.Wait{}), job.ErrTooManyWaits)
}

func TestOutcomesComeInBoundedPages(t *testing.T) {
	f := newFixture(t)
	jobs := smallBatches.jobs + 44
	result := `"` + strings.Repeat("x", 4<<10) + `"`
	f.submit(planOf("a" + strings.Repeat(" 1", jobs)))
	f.complete(result, f.pop("a", slices.Repeat([]string{"1"}, jobs)...)...)
	f.follow()

	for _, limit := range []int{200, 1000} {
		query, position := client.FlowJobQuery{Limit: limit}, 0
		for range 3 {
			page, err := f.Jobs(t.Context(), tenant, "f", query)
			require.NoError(t, err)
			for _, row := range page.Rows {
				require.Equal(t, position, row.Position)
				require.Equal(t, result, string(row.Result))
				position++
			}
			require.Equal(t, position < jobs, page.Truncated)
			query.After = page.NextAfter
		}
		require.Equal(t, jobs, position)
	}
}

func TestOnlyEndedFlowsExpire(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	expire := func(days string) {
		f.exec("update waggle.flow set ended_at = ended_at - interval '" + days + " days'")
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
		_, _, err = f.jobs.Expire(t.Context(), fenced)
		require.NoError(t, err)
	}

	f.submit(planOf("a 1"))
	f.complete("", f.pop("a", "1")...)
	f.exec("update waggle.message_history set recorded_at = now() - interval '1 year'")
	expire("30")
	f.poll()
	expire("6")
	f.status(client.FlowCompleted)
	expire("2")
	require.Zero(t, f.count("flow")+f.count("flow_job")+f.count("message_history"))
}

func TestAGroupKeepsItsModeWhileFlowsWaitForIt(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1"))
	change := broker.ConfigureGroupRequest{Tenant: tenant, Queue: "a", Group: "tasks"}
	change.Delivery = new(broker.PerPartition)
	_, err := f.env.Broker.ConfigureGroup(t.Context(), change)
	require.ErrorIs(t, err, broker.ErrDeliveryChange)

	f.complete("", f.pop("a", "1")...)
	f.follow()
	f.must(f.env.Broker.ConfigureGroup(t.Context(), change))
}

func (f *fixture) changeToPartitions(queue string) error {
	_, err := f.env.Broker.ConfigureGroup(f.t.Context(), broker.ConfigureGroupRequest{
		Tenant: tenant, Queue: queue, Group: "tasks", Delivery: new(broker.PerPartition),
	})
	return err
}

func TestAGroupKeepsItsModeForLaterStagesAndReplays(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1", "b 2"))
	require.ErrorIs(t, f.changeToPartitions("b"), broker.ErrDeliveryChange, "its job waits")

	f.deadLetter(f.pop("a", "1")...)
	f.follow()
	f.status(client.FlowFailed)
	require.ErrorIs(t, f.changeToPartitions("a"), broker.ErrDeliveryChange, "a replay would resume the flow")
	require.ErrorIs(t, f.changeToPartitions("b"), broker.ErrDeliveryChange)

	f.must(store.Cancel(t.Context(), f.env.DB, f.row().Ref))
	require.NoError(t, f.changeToPartitions("a"))
	require.NoError(t, f.changeToPartitions("b"))
}

func TestASubmitNoticesAChangeOfModeAfterItHasFoundItsGroups(t *testing.T) {
	f := newFixture(t)
	u, err := newSubmission(tenant, "", planOf("a 1", "b 2"))
	require.NoError(t, err)
	require.NoError(t, f.requireGroups(t.Context(), u))
	require.NoError(t, f.changeToPartitions("b"))

	err = f.env.Transact(t.Context(), func(ctx context.Context, tx *pg.BundleTx) error {
		return store.Insert(ctx, tx, &u.flow, nil, u.groups())
	})
	require.ErrorIs(t, err, store.ErrChanged)
}

func TestAPollPassesOverThePartitionsOfEndedJobs(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1"))
	f.exec(`insert into waggle.flow_job
		select gen_random_uuid(), group_id, partition_id + n, 0, 0, 0, 0, false, 'completed', '', '', '', ''
		from waggle.flow_job, generate_series(1, 2000) n`)
	f.complete("", f.pop("a", "1")...)
	f.poll()
	f.status(client.FlowCompleted)
}

// The SDKs derive the ID of a handler's flow from the transaction ID of its job. With equal ones, flows would be lost.
func TestEveryJobHasATransactionIDOfItsOwn(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1 2", "a 3 4"))
	first := f.pop("a", "1", "2")
	f.complete("", first...)
	f.poll()

	ids := map[string]bool{}
	for _, ack := range append(first, f.pop("a", "3", "4")...) {
		ids[ack.TransactionID] = true
	}
	require.Len(t, ids, 4)
}
