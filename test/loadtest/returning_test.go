package loadtest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg"
)

func push(t *testing.T, b *broker.Broker, to broker.PopRequest, partition, payload string) {
	item := broker.PushItem{Queue: to.Queue, Partition: partition, Payload: []byte(payload)}
	require.Equal(t, broker.Queued, b.Push(t.Context(), to.Tenant, "", []broker.PushItem{item})[0].Status)
}

// popAll sends all requests at once. Each must receive its own index.
func popAll(t *testing.T, b *broker.Broker, requests []broker.PopRequest) {
	var pops sync.WaitGroup
	for i, request := range requests {
		request.Wait, request.Timeout = true, testkit.Timeout
		pops.Go(func() {
			answer, err := b.Pop(t.Context(), request)
			if assert.NoError(t, err) && assert.NotNil(t, answer) {
				assert.Equal(t, fmt.Sprint(i), string(answer.Parts[0].Messages[0].Payload))
				answer.Release()
			}
		})
	}
	pops.Wait()
}

// registerGroups returns a request for each of a number of new groups. Two tenants use the same names.
func registerGroups(t *testing.T, b *broker.Broker, count int, modes ...broker.Delivery) []broker.PopRequest {
	tenants := []uuid.UUID{uuid.New(), uuid.New()}
	requests := make([]broker.PopRequest, count)
	for i := range requests {
		requests[i] = broker.PopRequest{
			Tenant: tenants[i%2], Queue: fmt.Sprint("q", i/2), Group: "g", Partitions: 1,
			Delivery: modes[i%len(modes)], SubscriptionMode: "new",
		}
		_, err := b.Pop(t.Context(), requests[i])
		require.NoError(t, err)
		push(t, b, requests[i], "p", fmt.Sprint(i))
	}
	return requests
}

func TestReturningGroupsShareTheirReads(t *testing.T) {
	t.Parallel()
	before := featuretest.New(t)
	requests := registerGroups(t, before.Env.Broker, 90, broker.PerPartition, broker.PerKey, broker.PerMessage)

	tap := wiretap.New(t, before.URL)
	tap.Delay(time.Millisecond)
	popAll(t, featuretest.Open(t, tap.URL(), nil).Env.Broker, requests)

	trips := tap.Take()
	for _, names := range [][]string{
		{"find_queues"}, {"find_group", "find_groups"}, {"settle"}, {"ready_page", "ready_sets"},
	} {
		require.NotEmpty(t, trips.With(names...), names)
		require.Less(t, len(trips.With(names...)), len(requests)/2, names)
	}
}

func TestIdleGroupsAreLoadedInTurn(t *testing.T) {
	t.Parallel()
	before := featuretest.New(t)
	requests := registerGroups(t, before.Env.Broker, 48, broker.PerKey, broker.PerMessage)
	for i := range requests {
		requests[i].AutoAck = true
	}
	popAll(t, before.Env.Broker, requests)

	conn, err := pgx.Connect(t.Context(), before.URL)
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	_, err = conn.Exec(t.Context(), "begin; select from waggle.consumer_group for update")
	require.NoError(t, err)

	tap := wiretap.New(t, before.URL)
	after := featuretest.Open(t, tap.URL(), nil).Env.Broker
	others, last := requests[:len(requests)-1], requests[len(requests)-1]
	var returning sync.WaitGroup
	returning.Go(func() { popAll(t, after, others) })
	testkit.Eventually(t, "the pops wait", func() bool { return after.Parked() == len(others) })

	last.Wait = true
	answer, err := after.Pop(t.Context(), last)
	assert.NoError(t, err, "a long poll must not fail because other groups are loading")
	assert.Nil(t, answer)

	_, err = conn.Exec(t.Context(), "rollback")
	assert.NoError(t, err)
	testkit.Eventually(t, "the groups are loaded", func() bool { return tap.Count("read_head") >= len(others) })
	for i, request := range others {
		push(t, after, request, "p", fmt.Sprint(i))
	}
	returning.Wait()
}

func TestSharedReadsMatchSingleOnes(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	db, ctx := plane.Env.DB, pg.OneHistory(t.Context())
	requests := registerGroups(t, plane.Env.Broker, 2, broker.PerPartition, broker.PerKey)
	push(t, plane.Env.Broker, requests[0], "second", "1")

	for _, request := range requests {
		queues, err := db.FindQueues(ctx, []pg.QueueName{{Tenant: request.Tenant, Name: request.Queue}})
		require.NoError(t, err)
		queue := queues[0].ID

		group, _, err := db.FindGroup(ctx, queue, "g")
		require.NoError(t, err)
		groups, err := db.FindGroups(ctx, []pg.GroupKey{{Queue: queue, Name: "missing"}, {Queue: queue, Name: "g"}})
		require.NoError(t, err)
		require.Equal(t, []pg.Group{{}, group}, groups)

		page, next, err := db.ReadyPage(ctx, queue, group.ID, "", 2)
		require.NoError(t, err)
		sets, err := db.ReadySets(ctx, []int64{0, queue}, []int64{0, group.ID}, 2)
		require.NoError(t, err)
		require.Equal(t, []pg.ReadySet{{}, {Partitions: page, Incomplete: next != ""}}, sets)
	}
}
