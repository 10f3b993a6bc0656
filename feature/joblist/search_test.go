package joblist

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
)

func TestAListWithoutAnAppCoversAllThatMayBeInspected(t *testing.T) {
	f := newFixture(t)
	f.otherTenant().push(spec{name: "foreign"})
	f.must(f.plane.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "post.normal", Group: taskinfo.Group, Delivery: new(broker.PerKey),
	}))

	f.push(spec{name: "parent"})
	child := spec{name: "child"}.item()
	child.Queue = "post.normal"
	f.plane.Env.Broker.Push(t.Context(), f.tenant, "", []broker.PushItem{child})
	f.push(spec{name: "last"})

	list := func(ctx context.Context) string {
		page, err := f.List(ctx, f.tenant, Query{Limit: DefaultLimit})
		require.NoError(t, err)
		return namesOf(page.Rows)
	}
	require.Equal(t, "last child parent", list(t.Context()))
	require.Equal(t, "child", list(featuretest.Granted(t, "inspect:post.*", "consume:shop.*")))
	require.Empty(t, list(featuretest.Granted(t, "consume:*")))

	f.limits.queues = 3
	_, err := f.List(t.Context(), f.tenant, Query{Limit: DefaultLimit})
	require.ErrorContains(t, err, "app is required")
}

func TestSpacesAroundATagDoNotCount(t *testing.T) {
	f := newFixture(t)
	f.pushEach(
		spec{name: "plain", tags: `{"order":"a b"}`},
		spec{name: "padded", tags: `{"order ":" a b "}`},
		spec{name: "escaped", tags: `{"order":"a b\u0020"}`},
		spec{name: "inner", tags: `{"order":"a  b"}`},
		spec{name: "blank", tags: `{"order":" "}`},
	)

	f.require(Query{Tags: []Tag{{"order", "a b"}}}, "escaped padded plain")
	f.require(Query{Tags: []Tag{{" order", "a b  "}}}, "escaped padded plain")
	f.require(Query{Tags: []Tag{{"order", ""}}}, "blank")
}

func TestFailingJobsHaveFailedAndNotEnded(t *testing.T) {
	f := newFixture(t)
	f.push(spec{name: "waiting"}, spec{name: "snoozed"}, spec{name: "dead"}, spec{name: "again"}, spec{name: "first"})
	acks := f.pop("waiting", "snoozed", "dead", "again", "first")
	acks[0].Delay, acks[1].Delay, acks[3].Delay = new(time.Hour), new(time.Hour), new(time.Duration(0))
	f.plane.AckTasks(t, broker.AckFailed, "boom", acks[0], acks[3])
	f.plane.AckTasks(t, broker.AckRetry, "", acks[1])
	f.plane.AckTasks(t, broker.AckDLQ, "boom", acks[2])
	f.pop("again")

	f.require(Query{State: "failing"}, "again waiting")
}
